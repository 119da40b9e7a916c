//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// overBothTransports runs a test whose command reports over the stream, and one whose command keeps to HTTP.
func overBothTransports(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	t.Run("stream", func(t *testing.T) {
		t.Parallel()
		test(t)
	})
	t.Run("HTTP", func(t *testing.T) {
		t.Parallel()
		if isCommand() {
			hideStream(t)
		}
		test(t)
	})
}

// hideStream puts a proxy before the instance's socket, which drops the offer of an upgrade. A command runs only one
// test, so it can change its environment.
func hideStream(t *testing.T) {
	socket := os.Getenv("INTERLOK_HA_SOCKET")
	l, err := net.Listen("unix", socket+".http")
	if err != nil {
		t.Fatal(err)
	}
	proxy := &http.Server{Handler: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			if r.Out.URL.Scheme, r.Out.URL.Host = "http", "instance"; r.In.Header.Get("Upgrade") != "" {
				t.Error("the program requests an upgrade that was not offered")
			}
		},
		Transport: &http.Transport{
			MaxIdleConnsPerHost: 64,
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				return net.Dial("unix", socket)
			},
		},
	}}
	go func() { _ = proxy.Serve(l) }() // it ends with the process
	if err := os.Setenv("INTERLOK_HA_SOCKET", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
}

// deliver does what an adapter does with a message. It returns the workflow's error, and that of the wait.
func deliver(step *profiler.Step, id, stamp string, fn func(context.Context) error) (err, unanswered error) {
	ctx, d := delivery.New(context.Background(), delivery.Source{Repeats: true, Awaits: true, Stamp: stamp})
	err = step.Do(ctx, id, fn)
	return err, d.Wait(ctx)
}

// What an adapter declares reaches the instance, and its wait ends only when the instance has stored the message.
func TestDelivered(t *testing.T) { overBothTransports(t, testDelivered) }

func testDelivered(t *testing.T) {
	if !isCommand() {
		_, passed := startAsCommand(t, lab.New(t, "failover.delay=250", "failover.retries=10"), "a")
		passed()
		return
	}
	p, client := openProfiler(t), admin.NewClient(os.Getenv("INTERLOK_HA_SOCKET"))
	orders, once := p.Workflow("orders"), p.Workflow("orders", profiler.Once())
	send := p.Producer("send", profiler.Fence(), profiler.Alone())
	wantNow := func(id, want string) {
		t.Helper()
		e, err := client.CacheGet(t.Context(), "FAILOVER_CACHE", id, false)
		if got := fmt.Sprint(e.State, " ", e.Published, e.Doubt); got != want {
			t.Errorf("%s is %s, %v; want %s", id, got, err, want)
		}
	}

	for i, stamp := range []string{"1", "1", "", "2"} {
		if err, unanswered := deliver(once, "m", stamp, succeed); (err == nil) != (i%3 == 0) || unanswered != nil {
			t.Errorf("delivery %d with the stamp %q returns %v, %v", i, stamp, err, unanswered)
		}
		wantNow("m", "done [] []")
	}

	revoked, _ := delivery.New(t.Context(), delivery.Source{Revoked: true})
	if err := once.Do(revoked, "m", succeed); err != nil {
		t.Errorf("the delivery after a revoked end returns %v", err)
	}

	ctx, d := delivery.New(t.Context(), delivery.Source{Awaits: true})
	ctx, _ = orders.Begin(ctx, "open")
	if err := send.Do(ctx, "", succeed); err != nil || d.Wait(ctx) != nil {
		t.Errorf("the producer returns %v, or the wait has failed", err)
	}
	wantNow("open", "in-flight [send] []")
}

// The master is killed under load. Its successor knows every message that was shipped, and each one whose source was
// answered is done.
func TestKillUnderLoad(t *testing.T) { overBothTransports(t, testKillUnderLoad) }

func testKillUnderLoad(t *testing.T) {
	if isCommand() {
		shipOrders(t)
		return
	}
	c := lab.New(t, "failover.delay=250", "failover.retries=10")
	a, _ := startAsCommand(t, c, "a")
	a.WaitState(admin.StateMaster, soon)
	b := c.Start("b", "sleep", "600")
	a.WaitStatus("b is in sync", soon, func(s admin.Status) bool { return len(s.Cache.InSync) == 1 })
	journal := filepath.Join(filepath.Dir(c.Socket("a")), "orders")
	var text []byte
	lab.Wait(t, "orders are answered", soon, func() bool {
		text, _ = os.ReadFile(journal)
		return strings.Count(string(text), "answered") > 200
	})
	a.KillHard()
	b.WaitState(admin.StateMaster, soon)

	text, _ = os.ReadFile(journal)
	client := admin.NewClient(c.Socket("b"))
	for line := range strings.Lines(string(text)) {
		what, id, whole := strings.Cut(strings.TrimSpace(line), " ")
		if !whole || !strings.HasSuffix(line, "\n") {
			continue
		}
		e, err := client.CacheGet(t.Context(), "FAILOVER_CACHE", id, false)
		if e.State != "done" && (what == "answered" || len(e.Doubt)+len(e.Published) == 0) {
			t.Fatalf("%s was %s, and the successor knows %+v, %v", id, what, e, err)
		}
	}
}

// shipOrders works until it is killed, and writes what it has done into a journal beside the socket.
func shipOrders(t *testing.T) {
	path := filepath.Join(filepath.Dir(os.Getenv("INTERLOK_HA_SOCKET")), "orders")
	journal, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	client := admin.NewClient(os.Getenv("INTERLOK_HA_SOCKET"))
	lab.Wait(t, "a slave is in sync", soon, func() bool {
		s, err := client.Status(t.Context())
		return err == nil && len(s.Cache.InSync) == 1
	})
	p := openProfiler(t)
	orders, ship := p.Workflow("orders", profiler.Once()), p.Producer("ship", profiler.Fence())
	var callers sync.WaitGroup
	for caller := range 16 {
		callers.Go(func() {
			for i := 0; ; i++ {
				id := fmt.Sprint(caller, "-", i)
				err, unanswered := deliver(orders, id, "", func(ctx context.Context) error {
					return ship.Do(ctx, "", func(context.Context) error {
						_, err := fmt.Fprintln(journal, "shipped", id)
						return err
					})
				})
				if err == nil && unanswered == nil {
					fmt.Fprintln(journal, "answered", id)
				}
			}
		})
	}
	callers.Wait()
}
