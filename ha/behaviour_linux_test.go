package ha_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	inst "github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// cluster starts instances whose master stays on a busy machine too.
func cluster(t *testing.T, n int, cfg ha.Config, setUp func(*hatest.Instance)) *hatest.Cluster {
	t.Helper()
	system.Test(t)
	cfg.Lease = cmp.Or(cfg.Lease, 2500*time.Millisecond)
	return hatest.New(t, n, cfg, setUp)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// send returns the status and the body of the answer to a POST, and the answer's header.
func send(ctx context.Context, url string, header http.Header) (string, http.Header) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("body"))
	if err != nil {
		return err.Error(), nil
	}
	r.Header, r.Host, r.Close = header.Clone(), "shop.example", true
	transport := &http.Transport{DisableCompression: true}
	answer, err := transport.RoundTrip(r)
	if err != nil {
		return err.Error(), nil
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body)
	return fmt.Sprint(answer.StatusCode, " ", string(body)), answer.Header
}

// A job that outlasts the stop timeout loses its context, but neither its mastership nor its process. A request is
// not waited for that long, and one that arrives meanwhile is served by the next master. It is not sent to the old one
// again and again, because it could meet that one's closing server.
func TestHandOverWaits(t *testing.T) {
	t.Parallel()
	serving, stuck := make(chan struct{}), make(chan struct{})
	defer close(stuck)
	var arrivals sync.Map // the requests for /who, with the name of the instance that has received each
	c := cluster(t, 3, ha.Config{Set: []string{"failover.workload.stop.timeout=2000"}}, func(i *hatest.Instance) {
		i.Mux.Handle("/stuck", i.OnMaster(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			close(serving)
			<-stuck
		})))
		who := i.OnMaster(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			fmt.Fprint(w, string(body), " ", i.Name)
		}))
		i.Mux.HandleFunc("/who", func(w http.ResponseWriter, r *http.Request) {
			arrivals.Store(r, i.Name)
			who.ServeHTTP(w, r)
		})
	})
	old, slaves := c.Master(), c.Slaves()
	if err := slaves[0].Do(t.Context(), nil); !errors.Is(err, ha.ErrNotMaster) {
		t.Errorf("Do on a slave: %v", err)
	}
	go send(t.Context(), old.URL+"/stuck", http.Header{})
	<-serving
	answer := make(chan string, 1)
	err := old.Do(t.Context(), func(ctx context.Context) error {
		go old.Stop()
		lab.Wait(t, "the hand-over begins", time.Minute, func() bool { return !old.Master() })
		go func() { text, _ := send(t.Context(), slaves[0].URL+"/who", http.Header{}); answer <- text }()
		if err := old.Do(t.Context(), nil); !errors.Is(err, ha.ErrNotMaster) {
			t.Errorf("a new job during the hand-over: %v", err)
		}
		must(t, old.Do(ctx, func(ctx context.Context) error { return old.Put(ctx, "nested", nil) }))
		<-ctx.Done()
		must(t, old.Put(t.Context(), "late", nil))
		if slaves[0].Master() || slaves[1].Master() {
			t.Error("another instance is master while the job runs")
		}
		return ctx.Err()
	})
	if !errors.Is(err, ha.ErrNotMaster) {
		t.Errorf("the job ended with %v", err)
	}
	<-old.Done()
	next := c.Master()
	if _, ok := next.Get(t.Context(), "late"); !ok {
		t.Error("the next master lacks the job's last put")
	}
	if got, want := <-answer, "200 body "+next.Name; got != want {
		t.Errorf("the request during the hand-over was answered with %q, want %q", got, want)
	}
	tries := 0
	for _, name := range arrivals.Range {
		if name == old.Name {
			tries++
		}
	}
	if tries > 1 {
		t.Errorf("the request was sent to the leaving master %d times", tries)
	}
}

func TestHandOverWaitsForARequest(t *testing.T) {
	t.Parallel()
	c := cluster(t, 2, ha.Config{}, nil)
	old := c.Master()
	old.OnMaster(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		go old.Stop()
		lab.Wait(t, "the hand-over begins", time.Minute, func() bool { return !old.Master() })
		for n := range 100 {
			must(t, errors.Join(old.Put(r.Context(), fmt.Sprint(n), nil), r.Context().Err()))
		}
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))
	<-old.Done()
}

func TestHandlerSeesTheSameRequest(t *testing.T) {
	t.Parallel()
	c := cluster(t, 2, ha.Config{}, func(i *hatest.Instance) {
		h := http.StripPrefix("/api", i.OnMaster(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			fmt.Fprint(w, r.RemoteAddr, r.Host, r.URL, r.RequestURI, r.Header, string(body))
		})))
		i.Mux.HandleFunc("/api/", func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Interlok-Ha-Forwarded") == "" {
				r.RemoteAddr = "192.0.2.7:4711"
			}
			r.Header.Del("Connection") // it is about one hop only
			w.Header().Add("Access-Control-Allow-Origin", "*")
			h.ServeHTTP(w, r)
		})
	})
	const path = "/api/a%2Fb?x=1;y=%zz"
	for _, header := range []http.Header{
		{},
		{"X-Forwarded-For": {"203.0.113.9", "203.0.113.8"}, "X-Forwarded-Proto": {"https"}, "Forwarded": {"for=x"}},
	} {
		want, _ := send(t.Context(), c.Master().URL+path, header)
		got, answer := send(t.Context(), c.Slaves()[0].URL+path, header)
		if got != want || !strings.HasPrefix(got, "200 192.0.2.7") || len(answer["Access-Control-Allow-Origin"]) != 1 {
			t.Errorf("on the master:\n%s\nthrough a slave:\n%s\n%v", want, got, answer)
		}
	}
	unsigned := http.Header{"Interlok-Ha-Forwarded": {"b"}, "Interlok-Ha-Client": {"00 addr=192.0.2.66:1"}}
	if got, _ := send(t.Context(), c.Master().URL+path, unsigned); !strings.HasPrefix(got, "200 127.0.0.1:") {
		t.Errorf("a client has chosen its address: %s", got)
	}
}

// An instance that joins has the entries and knows the master.
func TestJoinFindsEntriesAndMaster(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, ha.Config{}, nil)
	a := c.Master()
	for n := range 100 {
		must(t, a.Put(t.Context(), fmt.Sprint(n), make([]byte, 64<<10)))
	}
	b := c.Start("b")
	if m, _ := b.Map(""); m.Len() != 100 || b.Who() != (ha.Master{Name: "a", Addr: a.URL}) {
		t.Errorf("after Join there are %d entries, and the master is %+v", m.Len(), b.Who())
	}
}

// A slave that cannot reach the master's cache port gets the master's entries from a peer, but no greeting. Here a
// slave has those entries from its disk instead. They have the master's address, even after an import has changed it.
func TestCopyHasAddressOfMaster(t *testing.T) {
	t.Parallel()
	c := cluster(t, 3, ha.Config{}, nil)
	master, slaves := c.Master(), c.Slaves()
	internal, err := master.Map("ha")
	must(t, err)
	must(t, internal.Put(t.Context(), "master", []byte("imported")))
	lab.Wait(t, "the master repairs its address", 20*time.Second, func() bool {
		e, _ := internal.Get("master")
		return strings.HasSuffix(string(e.Value), " "+master.URL)
	})

	// Without the other slave, this write commits only when the first one has the whole log on its disk.
	slaves[1].Stop()
	must(t, master.Put(t.Context(), "k", nil))
	slaves[0].Stop()
	master.Crash()

	if addr := c.Start(slaves[0].Name).AddrOf(master.ID()); addr != master.URL {
		t.Errorf("without a greeting the master's address is %q, want %q", addr, master.URL)
	}
}

// A missing context shows at the first call, and not only when a new master has to wait.
func TestGetRefusesNilContext(t *testing.T) {
	t.Parallel()
	master := cluster(t, 1, ha.Config{}, nil).Master()
	defer func() {
		if recover() == nil {
			t.Error("Get has accepted a nil context")
		}
	}()

	var missing context.Context
	master.Get(missing, "k")
}

// logText is a log that a test can read.
type logText struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logText) has(words string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), words)
}

func TestFullMapSaysSo(t *testing.T) {
	t.Parallel()
	for words, noEviction := range map[string]bool{"entries were deleted": false, "writes were refused": true} {
		t.Run(words, func(t *testing.T) {
			t.Parallel()
			log := new(logText)
			a := cluster(t, 1, ha.Config{
				Evict: !noEviction,
				Lease: 8 * time.Second, // the large puts can stall a busy machine under the race detector
				Log:   slog.New(slog.NewTextHandler(log, nil)),
				Set:   []string{"failover.cache.max.bytes=16M"},
			}, nil).Master()
			var err error
			for n := 0; n < 16 && err == nil; n++ {
				err = a.Put(t.Context(), fmt.Sprint(n), make([]byte, 1<<20))
			}
			if _, kept := a.Get(t.Context(), "0"); kept != noEviction || errors.Is(err, ha.ErrFull) != noEviction {
				t.Errorf("the first entry is kept: %v; the last put: %v", kept, err)
			}
			lab.Wait(t, "the log says that "+words, time.Minute, func() bool { return log.has(words) })
		})
	}
}

func TestMessageBesideAnEntry(t *testing.T) {
	t.Parallel()
	terms := make(chan *inst.Master, 8)
	c := cluster(t, 2, ha.Config{Work: func(ctx context.Context, m *inst.Master) error {
		terms <- m
		<-ctx.Done()
		return nil
	}}, nil)
	a, m := c.Master(), <-terms
	must(t, a.Put(t.Context(), "o-17", []byte("paid")))
	for _, id := range []string{"o-17", "o-18"} {
		must(t, m.Profiler().Workflow("orders").Do(t.Context(), id, func(context.Context) error { return nil }))
	}
	b := c.HandOver()
	value, _ := b.Get(t.Context(), "o-17")
	_, found := b.Get(t.Context(), "o-18")
	if seen := (<-terms).Seen("o-17"); string(value) != "paid" || found || !seen || a == b {
		t.Errorf("the entry is %q, its message is seen: %v; the other message is an entry: %v", value, seen, found)
	}
}

// A program that joins again can answer at the new master's address with the instance that it has closed.
func TestAnswerOfAClosedInstanceDoesNotCountForTheMaster(t *testing.T) {
	t.Parallel()
	closed := cluster(t, 1, ha.Config{}, nil).Master()
	closed.Stop()
	var answered atomic.Bool
	c := cluster(t, 2, ha.Config{}, func(i *hatest.Instance) {
		h := i.OnMaster(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "handled") }))
		i.Mux.HandleFunc("/order", func(w http.ResponseWriter, r *http.Request) {
			if i.Master() && !answered.Swap(true) {
				closed.OnMaster(h).ServeHTTP(w, r)
				return
			}
			h.ServeHTTP(w, r)
		})
	})
	c.Master()
	if got, _ := send(t.Context(), c.Slaves()[0].URL+"/order", http.Header{}); got != "200 handled" {
		t.Errorf("the answer is %q", got)
	}
}
