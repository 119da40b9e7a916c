package frameworks

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/gorilla/rpc/v2"
	"github.com/gorilla/rpc/v2/json2"
	"github.com/osamingo/jsonrpc/v2"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

var jsonRPCOptions = httphook.Options{Failed: jsonRPCFailed, Fingerprint: jsonRPCFingerprint}

const codeDeclined = 402

// jsonRPCFailed reports whether a response has an error that a retry could fix. A declined card does not count.
func jsonRPCFailed(_ http.Header, body []byte) bool {
	var responses []struct{ Error *struct{ Code int } }
	if json.Unmarshal(asBatch(body), &responses) != nil {
		return true
	}

	for _, response := range responses {
		if response.Error != nil && response.Error.Code != codeDeclined {
			return true
		}
	}
	return false
}

// jsonRPCFingerprint covers the method and the parameters of each call, but not its id.
func jsonRPCFingerprint(r *http.Request) string {
	var calls []struct{ Method, Params any }
	body, _ := io.ReadAll(r.Body) // The middleware has read it into memory.
	if decodeJSON(asBatch(body), &calls) == nil {
		body, _ = json.Marshal(calls) // It sorts maps.
	}
	return r.URL.RequestURI() + "\n" + string(body)
}

// asBatch turns a single request or response into a list.
func asBatch(body []byte) []byte {
	if bytes.HasPrefix(bytes.TrimSpace(body), []byte("[")) {
		return body
	}
	return fmt.Appendf(nil, "[%s]", body)
}

// Shop is a service of gorilla/rpc, which needs an exported type.
type Shop struct{ office *backOffice }

func (s Shop) Order(r *http.Request, item, receipt *string) error {
	*receipt = "receipt"
	err := s.office.fulfil(r.Context(), *item)
	if errors.Is(err, errDeclined) {
		return &json2.Error{Code: codeDeclined, Message: err.Error()}
	}
	return err
}

func gorillaShop(t *testing.T, office *backOffice) http.Handler {
	server := rpc.NewServer()
	server.RegisterCodec(json2.NewCodec(), "application/json")
	if err := server.RegisterService(Shop{office}, ""); err != nil {
		t.Fatal(err)
	}
	return protect(t, jsonRPCOptions, server)
}

// gorillaOrder encodes a call with gorilla's client, which picks a new id each time.
func gorillaOrder(t *testing.T, item string) string {
	body, err := json2.EncodeClientRequest("Shop.Order", item)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestJSONRPCGoesOnUnderANewID(t *testing.T) {
	office := &backOffice{failsOnce: []string{"ship kettle"}}
	shop := gorillaShop(t, office)

	wantAnswer(t, shop, gorillaOrder(t, "kettle"), http.StatusOK, "is down")
	wantAnswer(t, shop, gorillaOrder(t, "cup"), http.StatusUnprocessableEntity, "different")
	for range 2 {
		wantAnswer(t, shop, gorillaOrder(t, "kettle"), http.StatusOK, `"result":"receipt"`)
	}
	office.want(t, 2, "charge kettle", "ship kettle")
}

func TestJSONRPCStoresAFinalError(t *testing.T) {
	office := new(backOffice)
	shop := gorillaShop(t, office)
	for range 2 {
		wantAnswer(t, shop, gorillaOrder(t, "piano"), http.StatusOK, `"code":402`)
	}
	office.want(t, 1)
}

func TestJSONRPCGoesOnAfterTheFirstCallOfABatchHasFailed(t *testing.T) {
	office := &backOffice{failsOnce: []string{"ship kettle"}}
	order := func(ctx context.Context, params *json.RawMessage) (any, *jsonrpc.Error) {
		var items [1]string
		if err := jsonrpc.Unmarshal(params, &items); err != nil {
			return nil, err
		}
		if err := office.fulfil(ctx, items[0]); err != nil {
			return nil, &jsonrpc.Error{Code: jsonrpc.ErrorCodeInternal, Message: err.Error()}
		}
		return items[0], nil
	}

	server := jsonrpc.NewMethodRepository()
	if err := server.RegisterMethod("order", jsonrpc.HandlerFunc(order), nil, nil); err != nil {
		t.Fatal(err)
	}
	shop := protect(t, jsonRPCOptions, server)
	batch := func(id int, first, second string) string {
		const call = `{"jsonrpc":"2.0","id":%d,"method":"order","params":[%q]}`
		return fmt.Sprintf("["+call+","+call+"]", id, first, id+1, second)
	}

	wantAnswer(t, shop, batch(1, "kettle", "cup"), http.StatusOK, "is down")
	wantAnswer(t, shop, batch(3, "cup", "kettle"), http.StatusUnprocessableEntity, "different")
	wantAnswer(t, shop, batch(5, "kettle", "cup"), http.StatusOK, `"result":"kettle","id":5`)

	// The stored response is replayed unchanged. So it has the JSON-RPC ids of the try that has completed the request,
	// and not those of this try.
	wantAnswer(t, shop, batch(7, "kettle", "cup"), http.StatusOK, `"result":"kettle","id":5`)
	office.want(t, 4, "charge kettle", "charge cup", "ship cup", "ship kettle")
}
