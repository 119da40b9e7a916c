package frameworks

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

var connectOptions = httphook.Options{Fingerprint: connectFingerprint}

// connectFingerprint covers the method and the decoded message of a unary call.
func connectFingerprint(r *http.Request) string {
	body, _ := io.ReadAll(r.Body) // The middleware has read it into memory.
	call := r.Clone(r.Context())
	call.Body = io.NopCloser(bytes.NewReader(body))

	// Connect's own handler decodes the call, whichever protocol the call uses. The interceptor keeps the decoded
	// message, and returns before the service's method runs.
	sortMaps := proto.MarshalOptions{Deterministic: true}
	keep := connect.UnaryInterceptorFunc(func(connect.UnaryFunc) connect.UnaryFunc {
		return func(_ context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
			if sorted, err := sortMaps.Marshal(request.Any().(proto.Message)); err == nil {
				body = sorted
			}
			return nil, errors.ErrUnsupported
		}
	})

	_, decoder := NewShopHandler(UnimplementedShopHandler{},
		connect.WithInterceptors(keep), connect.WithReadMaxBytes(4<<20))
	decoder.ServeHTTP(httptest.NewRecorder(), call)
	return r.URL.RequestURI() + "\n" + string(body)
}

const placeProcedure = "/shop.Shop/Place"

// ShopHandler, UnimplementedShopHandler and NewShopHandler have the form that protoc-gen-connect-go generates.
type ShopHandler interface {
	Place(context.Context, *structpb.Struct) (*text, error)
}

type UnimplementedShopHandler struct{}

func (UnimplementedShopHandler) Place(context.Context, *structpb.Struct) (*text, error) {
	return nil, connect.NewError(connect.CodeUnimplemented, nil)
}

func NewShopHandler(service ShopHandler, options ...connect.HandlerOption) (string, http.Handler) {
	return "/shop.Shop/", connect.NewUnaryHandlerSimple(placeProcedure, service.Place, options...)
}

// Place implements ShopHandler.
func (s Shop) Place(ctx context.Context, order *structpb.Struct) (*text, error) {
	for _, item := range order.GetFields()["items"].GetListValue().GetValues() {
		if err := s.office.fulfil(ctx, item.GetStringValue()); err != nil {
			return nil, connect.NewError(connect.CodeUnavailable, err)
		}
	}
	return &text{Value: "receipt"}, nil
}

// reversedMap is a codec that writes the entries of a message's map in descending order of their keys.
type reversedMap struct{}

func (reversedMap) Name() string { return "proto" }

func (reversedMap) Unmarshal(b []byte, m any) error { return proto.Unmarshal(b, m.(proto.Message)) }

func (reversedMap) Marshal(m any) (b []byte, err error) {
	for _, key := range []string{"items", "gift", "door"} {
		entry := map[string]*structpb.Value{key: m.(*structpb.Struct).GetFields()[key]}
		if b, err = (proto.MarshalOptions{}).MarshalAppend(b, &structpb.Struct{Fields: entry}); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func TestConnectGoesOnInAnotherEncodingButNotWithAnotherList(t *testing.T) {
	for name, encoding := range map[string]connect.ClientOption{
		"Connect":  connect.WithClientOptions(),
		"gzip":     connect.WithSendGzip(),
		"JSON":     connect.WithProtoJSON(),
		"gRPC":     connect.WithGRPC(),
		"gRPC-Web": connect.WithClientOptions(connect.WithGRPCWeb(), connect.WithSendGzip()),
	} {
		t.Run(name, func(t *testing.T) {
			office := &backOffice{failsOnce: []string{"ship cup"}}
			_, service := NewShopHandler(Shop{office})
			server := httptest.NewUnstartedServer(protect(t, connectOptions, service))
			server.EnableHTTP2 = true
			server.StartTLS()
			defer server.Close()

			wantOutcome := func(option connect.ClientOption, want string, items ...any) {
				t.Helper()
				order, _ := structpb.NewStruct(map[string]any{"items": items, "gift": true, "door": "back"})
				request := connect.NewRequest(order)
				request.Header().Set("Idempotency-Key", "o-17")

				client := connect.NewClient[structpb.Struct, text](server.Client(), server.URL+placeProcedure, option)
				got := "success"
				if _, err := client.CallUnary(t.Context(), request); err != nil {
					got = err.Error()
				}
				if !strings.Contains(got, want) {
					t.Errorf("the order of %v ends with %q, want %q", items, got, want)
				}
			}

			wantOutcome(connect.WithCodec(reversedMap{}), "is down", "kettle", "cup")
			wantOutcome(encoding, "422", "cup", "kettle")
			wantOutcome(encoding, "success", "kettle", "cup")
			wantOutcome(encoding, "success", "kettle", "cup")
			office.want(t, 4, "charge kettle", "ship kettle", "charge cup", "ship cup")
		})
	}
}
