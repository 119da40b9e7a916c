package grpc

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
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

// repeat sends two requests with one key, and returns the error of the second.
func repeat(t *testing.T, first, second proto.Message) error {
	t.Helper()
	p, _ := profilertest.New(t)
	intercept := Deliver(p.Workflow("orders"), oneKey)
	echo := func(_ context.Context, request any) (any, error) { return request, nil }

	_, err := intercept(t.Context(), first, orderInfo, echo)
	wantCode(t, err, codes.OK)
	_, err = intercept(t.Context(), second, orderInfo, echo)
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
	for range 20 {
		for _, request := range []proto.Message{document, pairs(2, 1, 3)} {
			wantCode(t, repeat(t, withoutSchema(request), request), codes.OK)
			wantCode(t, repeat(t, request, withoutSchema(request)), codes.OK)
			wantCode(t, repeat(t, withoutSchema(request), withoutSchema(request)), codes.OK)
			wantCode(t, repeat(t, must(anypb.New(request)), must(anypb.New(request))), codes.OK)
		}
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
		"content of an Any":              {must(anypb.New(pairs(1))), must(anypb.New(pairs(2)))},
	} {
		t.Run(name, func(t *testing.T) { wantCode(t, repeat(t, c[0], c[1]), codes.InvalidArgument) })
	}
}

func TestStoredFormsNeverChange(t *testing.T) {
	c := call{content: must(contentOf(orderInfo.FullMethod, document)), reply: wrapperspb.String("r-1")}
	stored := c.storedReply()
	profilertest.Equal(t, []string{c.content.fingerprint, string(stored.Head), string(stored.Body)},
		"458c63965d08eb67091dd4865a9fe31f",
		"0\r\nRequest: 0/5b5629c7f84bfee9b0fde4ff9e6d5f40\r\n\r\n",
		"\n/type.googleapis.com/google.protobuf.StringValue\x12\x05\n\x03r-1")
}

// Two different fields may change places, whatever they contain.
func FuzzHashWire(f *testing.F) {
	f.Add(must(proto.Marshal(document)), []byte("\x0b\x0b\x0c\x0a\xff"))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		first := string(protowire.AppendBytes([]byte{0x0a}, a))
		second := string(protowire.AppendBytes([]byte{0x12}, b))
		got, want := hashWire([]byte(second+first), maxNesting), hashWire([]byte(first+second), maxNesting)
		if got != want {
			t.Errorf("hash of the swapped fields = %v, want %v", got, want)
		}
	})
}

func BenchmarkContent(b *testing.B) {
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
					must(contentOf(orderInfo.FullMethod, wrapperspb.Bytes(body)))
				}
			})
		}
	}
}
