package httphook

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const (
	withErrors    = `{"errors":[{"message":"the carrier is down"}]}`
	withoutErrors = `{"data":{"order":"receipt"}}`
)

func endsWithErrors(_ http.Header, body []byte) bool {
	return bytes.HasSuffix(body, []byte(withErrors))
}

// recordLog returns a buffer that receives everything that is logged from now on.
func recordLog(t *testing.T) *strings.Builder {
	before := log.Writer()
	t.Cleanup(func() { log.SetOutput(before) })

	text := new(strings.Builder)
	log.SetOutput(text)
	return text
}

// chargesAndAnswers returns a handler that runs an effect, and then writes the given response.
func chargesAndAnswers(status int, encoding, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_ = charge(r.Context())
		if encoding != "" {
			w.Header().Set("Content-Encoding", encoding)
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func deflated(text string) string {
	var b strings.Builder
	w := zlib.NewWriter(&b)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

func TestDeclaredFailureIsSentAndNotDone(t *testing.T) {
	largest := strings.Repeat(" ", maxInflated-len(withErrors)) + withErrors
	for name, c := range map[string]struct {
		encoding, body string
		wantDone       bool
		wantLog        string
	}{
		"a success":                {body: withoutErrors, wantDone: true},
		"a failure":                {body: withErrors},
		"gzip":                     {encoding: "gzip", body: gzipped(withErrors)},
		"deflate":                  {encoding: "deflate", body: deflated(withErrors)},
		"the largest body in gzip": {encoding: "gzip", body: gzipped(largest)},

		"a larger success":     {body: " " + largest + withoutErrors, wantDone: true},
		"a success in gzip":    {encoding: "gzip", body: gzipped(withoutErrors), wantDone: true},
		"deflate without zlib": {encoding: "deflate", body: deflated(withoutErrors)[2:], wantDone: true},

		"a larger body in gzip": {encoding: "gzip", body: gzipped(largest + withoutErrors), wantLog: "16 MiB"},
		"another compression":   {encoding: "br", body: withoutErrors, wantLog: "compress outside"},
		"unclosed gzip":         {encoding: "gzip", body: gzipped(withoutErrors)[:20], wantLog: "unexpected EOF"},
	} {
		t.Run(name, func(t *testing.T) {
			logged := recordLog(t)
			s := newShop(t, Options{Failed: endsWithErrors}, chargesAndAnswers(http.StatusOK, c.encoding, c.body))
			if w := s.post("o-17", ""); w.Code != http.StatusOK || w.Body.String() != c.body {
				t.Errorf("the response is %d with %d bytes, want the handler's", w.Code, w.Body.Len())
			}

			s.p = s.takeover()
			s.post("o-17", "")
			if isDone := s.calls == 1; isDone != c.wantDone {
				t.Errorf("done = %v, want %v", isDone, c.wantDone)
			}

			text := logged.String()
			if !strings.Contains(text, c.wantLog) || (text == "") != (c.wantLog == "") {
				t.Errorf("the log is %q, want %q", text, c.wantLog)
			}
		})
	}
}

func TestCompressorInsideRestsForFailed(t *testing.T) {
	s := newShop(t, Options{Failed: endsWithErrors}, compressing(saying(withoutErrors)).ServeHTTP)
	r := s.request("o-17", "")
	r.Header.Set("Accept-Encoding", "gzip, br")

	if got := s.send(r).Body.String(); got != withoutErrors {
		t.Errorf("the client gets %q, want %q", got, withoutErrors)
	}
	equal(t, r.Header["Accept-Encoding"], "gzip, br") // Outer middleware still needs the header.
}

func TestFailedGetsTheHeaderOfThePlainBody(t *testing.T) {
	var got http.Header
	failed := func(header http.Header, _ []byte) bool {
		got = header
		return false
	}
	s := newShop(t, Options{Failed: failed}, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		chargesAndAnswers(http.StatusOK, "gzip", gzipped(withoutErrors))(w, r)
	})

	sent := s.post("o-17", "").Header()
	if got.Get("Content-Type") != "application/json" || got.Get("Content-Encoding") != "" {
		t.Errorf("Failed has got the header %v, want a type and no encoding", got)
	}
	if sent.Get("Content-Encoding") != "gzip" {
		t.Errorf("the client has got the header %v, want gzip", sent)
	}
}

func TestFailedDoesNotReopenAFinalStatus(t *testing.T) {
	s := newShop(t, Options{Failed: endsWithErrors}, chargesAndAnswers(http.StatusPaymentRequired, "", withErrors))
	s.post("o-17", "")
	if w := s.post("o-17", ""); w.Code != http.StatusPaymentRequired || s.calls != 1 {
		t.Errorf("the repetition gets %d after %d calls, want 402 after 1", w.Code, s.calls)
	}
}

func TestDeclaredFailureWithoutAnEffectFreesItsKey(t *testing.T) {
	s := newShop(t, Options{Failed: endsWithErrors}, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, withErrors)
	})
	s.post("o-17", "a misspelt query")

	s.handle = created
	if got := s.post("o-17", "the corrected query").Code; got != http.StatusCreated {
		t.Errorf("the corrected request gets %d, want 201", got)
	}
}

func TestUnreadableResponsesDoNotFloodTheLog(t *testing.T) {
	logged := recordLog(t)
	s := newShop(t, Options{Failed: endsWithErrors}, nil)
	handler := Middleware(s.p.Workflow("orders"), s.options)(chargesAndAnswers(http.StatusOK, "br", withErrors))
	for i := range 100 {
		handler.ServeHTTP(httptest.NewRecorder(), s.request(fmt.Sprint("o-", i), ""))
	}

	if got := strings.Count(logged.String(), "\n"); got != 1 {
		t.Errorf("the log has %d lines, want 1", got)
	}
}

func TestPanicInFailedLeavesTheRequestUnfinished(t *testing.T) {
	failed := func(_ http.Header, body []byte) bool { return body[0] != '{' }
	s := newShop(t, Options{Failed: failed}, chargesAndAnswers(http.StatusOK, "", ""))
	func() {
		defer func() {
			if recover() == nil {
				t.Error("the panic has not reached the server")
			}
		}()
		s.post("o-17", "")
	}()

	s.handle = chargesAndAnswers(http.StatusOK, "", withoutErrors)
	if got := s.post("o-17", "").Body.String(); got != withoutErrors {
		t.Errorf("the repetition gets %q, want %q", got, withoutErrors)
	}
}
