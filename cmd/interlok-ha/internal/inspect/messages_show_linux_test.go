package inspect

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// clientWithAnswer returns a client whose instance gives the same JSON to each request.
func clientWithAnswer(t *testing.T, answer string) *admin.Client {
	socket := filepath.Join(system.SocketDir(t), "a.sock")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}

	reply := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, answer) }
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(reply)}}
	server.Start()
	t.Cleanup(server.Close)
	return admin.NewClient(socket)
}

func TestOnlyATerminalIsToldTheWholeID(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()

	c := clientWithAnswer(t, `{"messages": [{"id": "o-17@5f1c"}, {"id": "no-17@9a0e"}]}`)
	for out, want := range map[io.Writer]string{terminal: "did you mean o-17@5f1c?", io.Discard: ""} {
		in := &Inspector{Printer: &screen.Printer{Out: out}}
		err := in.suggestLongerIDs(t.Context(), c, admin.MessageRef{ID: "o-17"}, &admin.Error{Kind: admin.KindUnknown})

		if got, ok := errors.AsType[*admin.Error](err); !ok || got.Kind != admin.KindUnknown || got.Mend != want {
			t.Errorf("the error for %T is %#v, want an unknown message with the hint %q", out, err, want)
		}
	}
}
