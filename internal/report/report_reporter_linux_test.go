package report

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// serve returns the socket of a server that answers the greeting like this build, and passes other requests to h.
func serve(t *testing.T, h http.HandlerFunc) string {
	return serveAll(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == GreetingPath {
			w.Header().Set(LevelHeader, r.Header.Get(LevelHeader))
			return
		}
		h(w, r)
	})
}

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

func ok(w http.ResponseWriter) {
	fmt.Fprint(w, `{"taken":9,"late":0,"fence":{"token":"t","forMs":60000}}`)
}

// TestAnswers: what becomes of a fence and the two steps before it.
func TestAnswers(t *testing.T) {
	problem := func(status, taken int, kind string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"status":%d,"detail":"no, \"%s\"","kind":%q,"taken":%d}`, status, kind, kind, taken)
		}
	}
	busy := func(w http.ResponseWriter) {
		w.Header().Set("Retry-After", "0")
		problem(429, 1, "busy")(w)
	}
	for _, tt := range []struct {
		name     string
		first    func(http.ResponseWriter)
		refused  bool
		requests []int // steps of each
	}{
		{"taken", ok, false, []int{3}},
		{"another is a duplicate", problem(409, 0, "duplicate"), false, []int{3, 2}},
		{"another cannot be", problem(409, 1, "refused"), false, []int{3, 1}},
		{"it cannot be", problem(409, 2, "refused"), true, []int{3}},
		{"no room for another", problem(503, 0, "full"), false, []int{3, 2}},
		{"no replica", problem(503, 2, "no-replica"), true, []int{3}},
		{"too slow", problem(504, 2, "timeout"), true, []int{3}},
		{"not master", problem(409, 1, "not-master"), true, []int{3}},
		{"busy", busy, false, []int{3, 2}},
		{"no time left", func(w http.ResponseWriter) {
			fmt.Fprint(w, `{"taken":3,"late":0,"fence":{"token":"t","forMs":0}}`)
		}, true, []int{3}},
		{"no such path", func(w http.ResponseWriter) { http.NotFound(w, nil) }, true, []int{3}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			requests := make(chan int, 10)
			r := New(serve(t, func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				if requests <- strings.Count(string(body), `"id"`); len(requests) == 1 {
					tt.first(w)
				} else {
					ok(w)
				}
			}))
			r.queue = []Event{{ID: "1", Phase: Started}, {ID: "2", Phase: Started}}
			permit, _, err := r.Fence(t.Context(), Event{ID: "3", Phase: Started})
			if err == nil {
				permit.Stop()
			}
			if (err != nil) != tt.refused {
				t.Errorf("refused: %v", err)
			}
			var got []int
			for len(requests) > 0 {
				got = append(got, <-requests)
			}
			if !slices.Equal(got, tt.requests) {
				t.Errorf("requests of %v steps, want %v", got, tt.requests)
			}
		})
	}
}

// A full queue drops events, except those whose answer is awaited.
func TestOverflow(t *testing.T) {
	r := &Reporter{sending: true} // nobody sends
	for range maxQueue + 5 {
		r.Add(Event{ID: "m", Phase: Started})
	}
	r.Send(Event{ID: "m", Phase: Started})
	if len(r.queue) != maxQueue+1 {
		t.Errorf("%d events wait, want %d", len(r.queue), maxQueue+1)
	}
	if n := len(r.nextBatch()); n != maxBatch {
		t.Errorf("a batch of %d", n)
	}
}

func TestFirstRequestHasTheTimeOfAStep(t *testing.T) {
	socket, bodies := requests(t)
	if err := New(socket).Send(Event{ID: "m", Phase: Completed, Took: 599700 * time.Nanosecond})(); err != nil {
		t.Fatal(err)
	}
	if end := <-bodies; !strings.Contains(end, `"tookUs":600`) {
		t.Errorf("the request is %s, want 600 as tookUs", end)
	}
}
