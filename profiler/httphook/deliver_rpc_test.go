package httphook

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// The module test/frameworks has the tests with a real client.

func TestStoredCallNeverChanges(t *testing.T) {
	r := rpcResponse{protocol: grpcProtocol, header: http.Header{"Trailer:Grpc-Message": {"no%20pianos"}}}
	head := headOf(http.StatusOK, http.Header{"Content-Type": {"application/grpc"}})

	got := string(r.withStatus(delivery.Reply{Head: head}, codeNotFound).Head)
	want := "200\r\nIdempotent-Grpc-Status: 5\r\nIdempotent-Grpc-Message: no%20pianos\r\n" +
		"Content-Type: application/grpc\r\n\r\n"
	if got != want {
		t.Errorf("the stored head = %q, want %q", got, want)
	}
}

func TestCallKeepsItsStatusIfItsHeadIsTooLong(t *testing.T) {
	const room = delivery.MaxHead - len("200\r\nIdempotent-Grpc-Status: 5\r\nIdempotent-Grpc-Message: \r\n\r\n")
	for length, wantCut := range map[int]bool{room: false, room + 1: true} {
		r := rpcResponse{protocol: grpcProtocol, header: http.Header{"Grpc-Message": {strings.Repeat("x", length)}}}
		got := r.withStatus(delivery.Reply{Head: headOf(http.StatusOK, nil)}, codeNotFound)
		if got.Cut != wantCut || !strings.HasPrefix(string(got.Head), "200\r\nIdempotent-Grpc-Status: 5\r\n") {
			t.Errorf("with a text of %d bytes, head = %.50q and Cut = %v, want %v", length, got.Head, got.Cut, wantCut)
		}
	}
}

func TestReplayOfACall(t *testing.T) {
	const grpcType = "Content-Type: application/grpc\r\n\r\n"
	archived := func(code string) delivery.Reply {
		head := "200\r\nIdempotent-Grpc-Status: " + code + "\r\n" + grpcType
		return delivery.Reply{Head: delivery.StatusOnly([]byte(head)), Cut: true}
	}

	for name, c := range map[string]struct {
		stored               delivery.Reply
		wantStatus, wantBody string
	}{
		"done and archived":     {stored: archived("0"), wantStatus: "6"},
		"rejected and archived": {stored: archived("5"), wantStatus: "5"},
		"stored by 0.10.0": {
			stored:   delivery.Reply{Head: []byte("200\r\n" + grpcType), Body: []byte(messageFrame)},
			wantBody: messageFrame,
		},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/shop.Shop/Order", nil)
		r.Header.Set("Content-Type", "application/grpc")
		w := httptest.NewRecorder()
		replay(w, r, c.stored)

		status := w.Header().Get("Trailer:Grpc-Status")
		if w.Code != http.StatusOK || status != c.wantStatus || w.Body.String() != c.wantBody {
			t.Errorf("%s: the replay is %d with the status %q and the body %q, want 200 with %q and %q",
				name, w.Code, status, w.Body, c.wantStatus, c.wantBody)
		}
	}
}

// Outer middleware announces its encoding before the handler runs, but the middleware still sees the plain body.
func TestFailedCallInsideCompressingMiddlewareRunsAgain(t *testing.T) {
	s := newShop(t, Options{}, nil)
	once := Middleware(s.p.Workflow("orders"), s.options)
	handler := once(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.calls++
		w.Header().Set("Content-Type", "application/grpc-web+proto")
		_, _ = io.WriteString(w, webNotFound)
	}))

	for range 2 {
		w := httptest.NewRecorder()
		w.Header().Set("Content-Encoding", "gzip")
		handler.ServeHTTP(w, s.request("o-17", "kettle"))
	}
	if s.calls != 2 {
		t.Errorf("calls = %d, want 2", s.calls)
	}
}
