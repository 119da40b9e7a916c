package httphook

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestOnlyTheCanceledOfConnectIsA499ThatIsNotFinal(t *testing.T) {
	const canceled = `{"message":"later","code":"canceled"}`
	for name, c := range map[string]struct {
		version, accepted, encoding, body string
		wantCalls                         int
	}{
		"Connect":        {version: "1", body: canceled, wantCalls: 2},
		"a plain client": {accepted: "gzip", body: canceled, wantCalls: 2},
		"gzip":           {version: "1", encoding: "gzip", body: gzipped(canceled), wantCalls: 2},
		"another code":   {version: "1", body: `{"code":"not_found"}`, wantCalls: 1},
		"another body":   {version: "1", body: "canceled", wantCalls: 1},
		"plain HTTP":     {body: canceled, wantCalls: 1},
	} {
		s := newShop(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
			_ = charge(r.Context())
			w.Header().Set("Accept-Encoding", c.accepted)
			w.Header().Set("Content-Encoding", c.encoding)
			w.WriteHeader(statusCanceled)
			_, _ = io.WriteString(w, c.body)
		})

		for range 2 {
			r := s.request("o-17", "")
			r.Header.Set("Connect-Protocol-Version", c.version)
			s.send(r)
		}
		if s.calls != c.wantCalls {
			t.Errorf("%s: calls = %d, want %d", name, s.calls, c.wantCalls)
		}
	}
}

func TestCodeOfConnectEnd(t *testing.T) {
	for content, want := range map[string]rpcCode{
		`{"error":null}`:                codeOK,
		`{"metadata":{"error":["no"]}}`: codeOK,
		`{"metadata":{},"error":{"details":[],"code":"not_found"}}`: codeNotFound,
		`{"error":{}}`:   codeUnknown,
		`{"error":"no"}`: codeUnknown,
		`{"metadata":{}`: codeUnknown,
		``:               codeUnknown,
	} {
		if got, _ := codeOfConnectEnd(strings.NewReader(content)); got != want {
			t.Errorf("the code of %s = %d, want %d", content, got, want)
		}
	}

	endless := `{"metadata":"` + strings.Repeat("x", maxConnectJSON) + `"}`
	if _, err := codeOfConnectEnd(strings.NewReader(endless)); err != errUnreadable {
		t.Errorf("beyond the limit the error is %v, want %v", err, errUnreadable)
	}
}
