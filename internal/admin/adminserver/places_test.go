//go:build unix

package adminserver

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// caller is a connection with its reader.
type caller struct {
	net.Conn
	r *bufio.Reader
}

// ask sends one request; the connection stays open. The body of a stream is not
// read.
func (c *caller) ask(method, path, body string) (*http.Response, error) {
	if _, err := fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: localhost\r\n%s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", method, path, bearer, len(body), body); err != nil {
		return nil, err
	}
	return c.answer()
}

func (c *caller) answer() (*http.Response, error) {
	resp, err := http.ReadResponse(c.r, nil)
	if err == nil && resp.ContentLength >= 0 {
		_, err = io.Copy(io.Discard, resp.Body)
	}
	return resp, err
}

// bothDoors has do dial one door after the other.
func bothDoors(t *testing.T, cfg Config, do func(t *testing.T, s *tcpServer, dial func() *caller)) {
	for _, door := range []string{"unix", "tcp"} {
		t.Run(door, func(t *testing.T) {
			s := serveTCP(t, cfg, TCP{Token: token}, nil)
			do(t, s, func() *caller {
				address := map[string]string{"unix": s.cfg.SocketPath, "tcp": s.addr}[door]
				c, err := net.Dial(door, address)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { c.Close() })
				_ = c.SetDeadline(time.Now().Add(30 * time.Second))
				return &caller{c, bufio.NewReader(c)}
			})
		})
	}
}

// Streams, and what waits for slaves, leave connections for the rest: orders and
// probes get through.
func TestStreamsLeaveRoom(t *testing.T) {
	steps := &waitingSteps{let: make(chan struct{})}
	defer close(steps.let)
	bothDoors(t, Config{Caches: newFakeCaches(), Steps: steps}, func(t *testing.T, _ *tcpServer, dial func() *caller) {
		var held []*caller
		for i := range maxStreams {
			c := dial()
			path := []string{"/v1/events", "/v1/cache/FAILOVER_CACHE?watch=1"}[i%2]
			if resp, err := c.ask("GET", path, ""); err != nil || resp.StatusCode != 200 {
				t.Fatalf("reader %d of %s: %v, %v", i, path, resp, err)
			}
			held = append(held, c)
		}
		for range maxWaits {
			c := dial()
			go func() { _, _ = c.ask("POST", "/v1/steps?timeoutMs=60000", oneStep) }()
		}
		for method, path := range map[string]string{"GET": "/readyz", "POST": "/v1/drain"} {
			if resp, err := dial().ask(method, path, ""); err != nil || resp.StatusCode != 200 {
				t.Errorf("%s %s: got %v, %v, want 200", method, path, resp, err)
			}
		}
		// Who goes makes room for one who waits.
		next := make(chan error, 1)
		c := dial()
		go func() {
			_, err := c.ask("GET", "/v1/events", "")
			next <- err
		}()
		held[0].Close()
		if err := <-next; err != nil {
			t.Errorf("after a stream ended: %v", err)
		}
	})
}

// Who waits for a place is told after a while when to come again.
func TestPatience(t *testing.T) {
	for full, status := range map[admin.Kind]int{admin.KindFull: 503, admin.KindBusy: 429} {
		synctest.Test(t, func(t *testing.T) {
			p, let := apihttp.NewSemaphore(1, full), make(chan struct{})
			ask := func() *httptest.ResponseRecorder {
				w := httptest.NewRecorder()
				apihttp.Answer(zerolog.Nop(), p.Limit(func(http.ResponseWriter, *http.Request) (any, error) {
					<-let
					return nil, nil
				}))(w, httptest.NewRequest("GET", "/", nil))
				return w
			}
			go ask()
			synctest.Wait()
			if w := ask(); w.Code != status || w.Header().Get("Retry-After") == "" {
				t.Errorf("one too many got %d, %v; want %d", w.Code, w.Header(), status)
			}
			close(let)
			synctest.Wait()
			if w := ask(); w.Code != 200 {
				t.Errorf("afterwards: %d", w.Code)
			}
		})
	}
}

// waitingCaches compare and import until they are let.
type waitingCaches struct {
	*fakeCaches
	let chan struct{}
}

func (c waitingCaches) Compare(context.Context, string) (*cachetypes.Comparison, error) {
	<-c.let
	return &cachetypes.Comparison{}, nil
}

func (c waitingCaches) Put(context.Context, string, string, []byte, bool) error {
	<-c.let
	return nil
}

// What waits for other instances does not keep the list of what is in flight busy.
func TestListsBesideWhatWaits(t *testing.T) {
	for request, body := range map[string]string{
		"GET /v1/cache/FAILOVER_CACHE/digest?copies=1": "",
		"POST /v1/cache": `{"cache":"FAILOVER_CACHE","key":"k","value":""}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := waitingCaches{newFakeCaches(), make(chan struct{})}
			api := newAPI(Config{Node: newFakeNode(), Caches: c}, nil)
			ask := func(request, body string) int {
				method, path, _ := strings.Cut(request, " ")
				w := httptest.NewRecorder()
				api.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
				return w.Code
			}
			for range maxLists {
				go ask(request, body)
			}
			synctest.Wait()
			if code := ask("GET /v1/in-flight", ""); code != 200 {
				t.Errorf("beside %s: %d", request, code)
			}
			close(c.let)
		})
	}
}

// waitingSteps take none before they are let.
type waitingSteps struct{ let chan struct{} }

func (s *waitingSteps) Report(ctx context.Context, _ []admin.Step) (admin.StepsAnswer, error) {
	select {
	case <-s.let:
	case <-ctx.Done():
	}
	return admin.StepsAnswer{}, nil
}

type orphanCaches struct{ *fakeCaches }

func (orphanCaches) Get(string, string, bool) (admin.CacheEntry, []byte, error) {
	return admin.CacheEntry{}, []byte("value"), nil
}

// slowReader calls taking when something is sent to it.
type slowReader struct {
	*httptest.ResponseRecorder
	taking func()
}

func (r slowReader) Write(b []byte) (int, error) {
	r.taking()
	return r.ResponseRecorder.Write(b)
}

// Who is slow to read an orphan does not keep others from their lists.
func TestListsBesideSlowReader(t *testing.T) {
	api := newAPI(Config{Node: newFakeNode(), Caches: orphanCaches{newFakeCaches()}}, nil)
	for _, accept := range []string{"application/json", "application/octet-stream"} {
		busy := -1
		w := slowReader{httptest.NewRecorder(), func() { busy = api.lists.Taken() }}
		r := httptest.NewRequest("GET", "/v1/cache/FAILOVER_CACHE/k?orphan=1", nil)
		r.Header.Set("Accept", accept)
		api.ServeHTTP(w, r)
		if busy != 0 || w.Header().Get("Content-Type") != accept || !strings.Contains(w.Body.String(), "value") {
			t.Errorf("%s: %d places are taken, answer %s", accept, busy, w.Body)
		}
	}
}

// What the end of the instance cuts off is no fault of ours, and may be done.
func TestCutOffByTheEnd(t *testing.T) {
	node := newFakeNode()
	node.fail = fmt.Errorf("wait for the slaves: %w", context.Canceled)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w := httptest.NewRecorder()
	newAPI(Config{Node: node}, nil).ServeHTTP(w, httptest.NewRequestWithContext(ctx, "POST", "/v1/drain", nil))
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "stopping") {
		t.Errorf("got %d %s, want 503 because the instance is stopping", w.Code, w.Body)
	}
}

// waitingNode has a command whose workers wait to be master.
type waitingNode struct{ *fakeNode }

func (waitingNode) Wait(ctx context.Context, _ int) (map[string]string, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// Many workers of one command can wait at once, also while all streams are taken.
func TestWorkersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := newAPI(Config{Node: waitingNode{newFakeNode()}}, nil)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ask := func(path string) {
			r := httptest.NewRequestWithContext(ctx, "GET", path, nil)
			r.RemoteAddr = "4711" // as the Unix socket has it
			api.ServeHTTP(httptest.NewRecorder(), r)
		}
		for range maxStreams {
			go ask("/v1/events")
		}
		for range 200 {
			go ask("/v1/wait")
		}
		time.Sleep(time.Minute)
		if n := api.workers.Taken(); n != 200 {
			t.Errorf("%d of 200 workers still wait", n)
		}
	})
}
