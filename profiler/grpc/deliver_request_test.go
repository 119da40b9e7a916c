package grpc

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// document has maps, a list and oneofs.
var document = must(structpb.NewStruct(map[string]any{
	"a": 1, "b": "two", "c": map[string]any{"d": true, "e": nil}, "f": []any{3, "four"},
}))

// mixed has details that count beside the same details that do not.
var mixed = must(structpb.NewList([]any{map[string]any{"a": "8201", "b": false}, 2, 1}))

// pairs returns a request with a list that looks like a map on the wire.
func pairs(sizes ...int32) proto.Message {
	r := new(testpb.StreamingOutputCallRequest)
	for _, size := range sizes {
		r.ResponseParameters = append(r.ResponseParameters, &testpb.ResponseParameters{Size: size, IntervalUs: 1})
	}
	return r
}

// withoutSchema returns m as a program decodes it that has none of its fields. Its maps have a random order.
func withoutSchema(m proto.Message) proto.Message {
	older := new(emptypb.Empty)
	older.ProtoReflect().SetUnknown(must(proto.Marshal(m)))
	return older
}

// decoded returns what a program with the schema of m makes of a client's bytes.
func decoded(m proto.Message, wire string) proto.Message {
	m = m.ProtoReflect().New().Interface()
	return must(m, proto.Unmarshal([]byte(wire), m))
}

// repeat sends two requests with one key, and returns the error of the second. That error must not depend on whether
// the first call is done or half done.
func repeat(t *testing.T, first, second proto.Message) error {
	t.Helper()
	err := repeatAfter(t, codes.OK, first, second)
	wantCode(t, repeatAfter(t, codes.Unavailable, first, second), status.Code(err))
	return err
}

// repeatAfter is like repeat, for a first call that ends with this code after its effect.
func repeatAfter(t *testing.T, code codes.Code, first, second proto.Message) error {
	t.Helper()
	p, _ := profilertest.New(t)
	intercept := Deliver(p.Workflow("orders"), oneKey)
	s := new(till)
	order := func(ctx context.Context, request any) (any, error) {
		must(s.charge(ctx))
		return request, status.Error(code, "the carrier is down")
	}

	_, err := intercept(t.Context(), first, orderInfo, order)
	wantCode(t, err, code)

	code = codes.OK
	_, err = intercept(t.Context(), second, orderInfo, order)
	wantEqual(t, "charges", s.charges.Load(), 1)
	return err
}

var (
	orderInfo = &grpc.UnaryServerInfo{FullMethod: "/shop.Shop/Order"}
	oneKey    = Options{
		Caller: func(context.Context) string { return "ann" },
		Key:    func(context.Context, any, string) string { return "o-17" },
	}
)

func TestRepetitionSurvivesAnUpgradeAndADowngrade(t *testing.T) {
	for range 5 {
		for _, request := range []proto.Message{document, pairs(2, 1, 3), mixed} {
			wantCode(t, repeat(t, withoutSchema(request), request), codes.OK)
			wantCode(t, repeat(t, request, withoutSchema(request)), codes.OK)
			wantCode(t, repeat(t, withoutSchema(request), withoutSchema(request)), codes.OK)
			wantCode(t, repeat(t, must(anypb.New(request)), must(anypb.New(request))), codes.OK)
		}
	}
}

func TestRepetitionSurvivesOtherEncoders(t *testing.T) {
	for name, c := range map[string]struct {
		schema proto.Message
		wire   string
	}{
		"zero in a plain field":     {new(testpb.SimpleRequest), "\x10\x07\x20\x00"},
		"message with only a zero":  {new(testpb.SimpleRequest), "\x1a\x02\x08\x00"},
		"zero in a list of pairs":   {pairs(), "\x12\x04\x08\x01\x10\x01\x12\x04\x08\x02\x10\x00"},
		"map entry without a value": {new(testpb.LoadBalancerStatsResponse), "\x0a\x03\x0a\x01b\x0a\x03\x0a\x01a"},
		"descending field numbers":  {pairs(), "\x12\x04\x10\x01\x08\x01"},
	} {
		t.Run(name, func(t *testing.T) {
			older, newer := decoded(new(emptypb.Empty), c.wire), decoded(c.schema, c.wire)
			wantCode(t, repeat(t, older, newer), codes.OK)
			wantCode(t, repeat(t, newer, older), codes.OK)
		})
	}
}

func TestAnotherRequestGetsNoStoredReply(t *testing.T) {
	paths := func(p ...string) proto.Message { return &fieldmaskpb.FieldMask{Paths: p} }
	numbers := func(n ...int32) proto.Message { return &testpb.ReconnectInfo{BackoffMs: n} }
	for name, c := range map[string][2]proto.Message{
		"order of texts":                 {paths("a", "b"), paths("b", "a")},
		"order in an unknown field":      {withoutSchema(paths("a", "b")), withoutSchema(paths("b", "a"))},
		"order of pairs":                 {pairs(1, 2), pairs(2, 1)},
		"order of packed numbers":        {numbers(8, 1, 16, 2), numbers(16, 2, 8, 1)},
		"text that looks like a message": {wrapperspb.String("0182"), wrapperspb.String("8201")},
		"optional zero":                  {structpb.NewBoolValue(false), new(structpb.Value)},
		"empty element":                  {paths("a"), paths("a", "")},
		"value in an unknown list":       {withoutSchema(pairs(1, 2)), withoutSchema(pairs(1, 3))},
		"content of an Any":              {must(anypb.New(pairs(1))), must(anypb.New(pairs(2)))},
	} {
		t.Run(name, func(t *testing.T) { wantCode(t, repeat(t, c[0], c[1]), codes.InvalidArgument) })
	}
}

func fingerprints(m proto.Message) []string {
	return slices.Collect(must(fingerprintsOf(orderInfo.FullMethod, m)))
}

func TestStoredFormsNeverChange(t *testing.T) {
	counts := &testpb.LoadBalancerStatsResponse{RpcsByPeer: map[string]int32{"a": 0, "b": 1}}
	profilertest.Equal(t, fingerprints(mixed),
		"1ad73556e4a62b34814a75f25aff971a", "671a887431828339200dc1e93ddd82fd")
	profilertest.Equal(t, fingerprints(counts),
		"b7404ae8ba86915a7a8f3dba9cfb8767", "60dd07d2b1de2572ac34f8b1d7c9d091")
	profilertest.Equal(t, fingerprints(must(anypb.New(document))),
		"7c8854f8bb8b767a605e895885b766d7", "e68fe5be5026f47ec68e464c9a7accbe")

	c := call{reply: wrapperspb.String("r-1")}
	stored := c.storedReply()
	profilertest.Equal(t, []string{strconv.Itoa(stored.Status), string(stored.Body)},
		"0",
		"\n/type.googleapis.com/google.protobuf.StringValue\x12\x05\n\x03r-1")
}

func TestGuessesAreLimited(t *testing.T) {
	var zeros []byte
	for number := range protowire.Number(100) {
		zeros = append(protowire.AppendTag(zeros, number+2, protowire.VarintType), 0)
	}
	large := must(proto.Marshal(wrapperspb.Bytes(make([]byte, 4_000_000))))

	count := func(wire []byte) int { return len(fingerprints(decoded(new(emptypb.Empty), string(wire)))) }
	wantEqual(t, "fingerprints of a small request", count(zeros), 1+128)
	wantEqual(t, "fingerprints of a large request", count(append(large, zeros...)), 1+4)
}

// A release that has a field recognises what a release without it has recorded, whatever the field contains.
func FuzzFingerprints(f *testing.F) {
	f.Add(must(proto.Marshal(document)))
	f.Add([]byte("\x0b\x0b\x0c\x0a\xff"))
	f.Fuzz(func(t *testing.T, body []byte) {
		older, newer := fingerprints(withoutSchema(wrapperspb.Bytes(body))), fingerprints(wrapperspb.Bytes(body))
		if !slices.Contains(newer, older[0]) || !slices.Contains(older, newer[0]) {
			t.Errorf("fingerprints = %v and %v, want each list to contain the first of the other", older, newer)
		}
	})
}

func BenchmarkFingerprints(b *testing.B) {
	for _, size := range []int{400_000, 4_000_000} {
		tiny := bytes.Repeat([]byte("0"), size) // Each two bytes look like a field.
		deep := tiny
		for range maxNesting - 2 {
			deep = protowire.AppendBytes([]byte{0x0a}, deep)
		}

		for name, body := range map[string][]byte{"plain": make([]byte, size), "tiny": tiny, "deep": deep} {
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				b.SetBytes(int64(size))
				for b.Loop() {
					fingerprints(wrapperspb.Bytes(body))
				}
			})
		}
	}
}
