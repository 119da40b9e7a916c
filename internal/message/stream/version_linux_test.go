package stream

import (
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// serveAll returns the socket of a server that lasts as long as the test.
func serveAll(t *testing.T, h http.HandlerFunc) string {
	l, err := net.Listen("unix", filepath.Join(system.SocketDir(t), "s"))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: h}
	go func() { _ = server.Serve(l) }() // ends with ErrServerClosed
	t.Cleanup(func() { server.Close() })
	return l.Addr().String()
}

func TestNothingIsSentToAnInstanceThatDoesNotWorkWithTheProgram(t *testing.T) {
	for _, tt := range []struct {
		status                int
		level, greeting, want string
	}{
		{http.StatusOK, "", `{"openapi": "3"}`, "the instance has interlok-ha before " + release.OldestVersion},
		{http.StatusOK, strconv.Itoa(release.Level - 1), `{}`, "upgrade the instances first"},
		{http.StatusConflict, "", `{"detail": "the program is too old"}`, "the program is too old"},
	} {
		socket := serveAll(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case GreetingPath:
				w.Header().Set(LevelHeader, tt.level)
				w.WriteHeader(tt.status)
				fmt.Fprint(w, tt.greeting)
			default:
				t.Errorf("the instance has received a request for %s", r.URL.Path)
			}
		})

		_, ofCalls := OpenCalls(socket)
		_, ofGet := Get(t.Context(), socket, "/v1/wait")
		for _, err := range []error{ofCalls, ofGet} {
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("the error is %v, want one with %q", err, tt.want)
			}
		}
	}
}
