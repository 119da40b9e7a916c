//go:build linux

package e2e

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// shop is examples/python at work on three instances: its database, and the
// carrier that the parcels go to.
type shop struct {
	*lab.Cluster
	t       *testing.T
	ctx     context.Context
	db      *pgx.Conn
	carrier *carrier
	command []string
	started []*lab.Instance // also those that have ended
	orders  int
}

// carrier takes each key once, and counts.
type carrier struct {
	mu       sync.Mutex // guards the rest
	requests map[string]int
	hold     int           // of this parcel the sender hears nothing as long as it lives
	held     chan struct{} // closed when that one is there
}

// ServeHTTP takes a parcel. Of some the sender hears that something went wrong.
func (c *carrier) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	c.mu.Lock()
	id := r.Header.Get("Idempotency-Key")
	c.requests[id]++
	n, first := len(c.requests), c.requests[id] == 1
	hold := first && n == c.hold
	if hold {
		close(c.held)
	}
	c.mu.Unlock()
	if hold {
		<-r.Context().Done()
	} else if first && n%50 == 0 {
		panic(http.ErrAbortHandler)
	}
}

// holdNext holds the answer to a parcel, after so many more. The channel is closed
// when it is there.
func (c *carrier) holdNext(after int) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hold, c.held = len(c.requests)+1+after, make(chan struct{})
	return c.held
}

// TestPythonOfTheDocs: what docs/reference/hooks.md shows stands in the example.
func TestPythonOfTheDocs(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/hooks.md")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile("../../examples/python/orders.py")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "```python\n")
	shown, _, ok := strings.Cut(rest, "```\n")
	if !ok || !strings.Contains(string(program), shown) {
		t.Errorf("examples/python/orders.py has no\n%s", shown)
	}
}

// TestPython kills and freezes the masters that run examples/python, and counts:
// no order is lost, and none is done twice.
func TestPython(t *testing.T) {
	s := newShop(t)
	for range count(1, 10) {
		for _, keeper := range []bool{false, true} {
			s.kill(keeper, s.packing)
			s.kill(keeper, s.sending)
		}
	}
	s.freeze(s.betweenOrders, true)
	s.freeze(s.withinOrder, false)
	s.end()
}

func newShop(t *testing.T) *shop {
	t.Helper()
	system.Test(t)
	if out, err := exec.Command("python3", "-c", "import psycopg").CombinedOutput(); err != nil {
		t.Skipf("needs the packages of examples/python/requirements.txt: %v %s", err, out)
	}
	program, err := filepath.Abs("../../examples/python/orders.py")
	if err != nil {
		t.Fatal(err)
	}
	schema, err := os.ReadFile("../../examples/python/orders.sql")
	if err != nil {
		t.Fatal(err)
	}
	url := witnesstest.Postgres(t, "").URL
	s := &shop{t: t, ctx: t.Context(), carrier: &carrier{requests: map[string]int{}}}
	if s.db, err = pgx.Connect(s.ctx, url); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.db.Close(context.Background()) })
	s.exec(string(schema))
	s.exec(`INSERT INTO stock VALUES ('spoon', 0)`)
	server := httptest.NewServer(s.carrier)
	t.Cleanup(server.Close)
	s.command = []string{program, url, server.URL}
	s.Cluster = lab.New(t, append([]string{"failover.quorum=2"}, lab.Fast...)...)
	for _, name := range []string{"a", "b", "c"} {
		s.start(name)
	}
	return s
}

func (s *shop) start(name string) {
	s.t.Helper()
	s.started = append(s.started, s.Run(lab.Run{Name: name, Command: s.command, Env: []string{"no_proxy=*"}}))
}

func (s *shop) exec(sql string) {
	s.t.Helper()
	if _, err := s.db.Exec(s.ctx, sql); err != nil {
		s.t.Fatalf("%s: %v", sql, err)
	}
}

func (s *shop) number(sql string) (n int) {
	s.t.Helper()
	if err := s.db.QueryRow(s.ctx, sql).Scan(&n); err != nil {
		s.t.Fatalf("%s: %v", sql, err)
	}
	return n
}

// order places a hundred orders.
func (s *shop) order() {
	s.t.Helper()
	const many = 100
	s.exec(fmt.Sprintf(`INSERT INTO orders (id, item) SELECT 'o-' || n, 'spoon' FROM generate_series(%d, %d) n`, s.orders+1, s.orders+many))
	s.orders += many
}

// sent waits until all orders are with the carrier.
func (s *shop) sent() {
	s.t.Helper()
	lab.Wait(s.t, "all parcels are sent", soon, func() bool {
		return s.number(`SELECT count(*) FROM orders WHERE NOT packed`)+s.number(`SELECT count(*) FROM outbox`) == 0
	})
}

// packing places orders, and waits until some of them are packed.
func (s *shop) packing() {
	s.t.Helper()
	s.order()
	left := rand.IntN(100)
	lab.Wait(s.t, "orders are packed", soon, func() bool { return s.number(`SELECT count(*) FROM orders WHERE NOT packed`) <= left })
}

// sending places orders, and waits until the carrier has a parcel of which the
// worker does not know that.
func (s *shop) sending() {
	s.t.Helper()
	held := s.carrier.holdNext(rand.IntN(100))
	s.order()
	select {
	case <-held:
	case <-time.After(soon):
		s.t.Fatalf("waited %v for a parcel", soon)
	}
}

// kill kills the master's node while its worker is at something, and its keeper
// too if both are to die.
func (s *shop) kill(both bool, at func()) {
	s.t.Helper()
	m := s.Settled(soon)
	keeper := m.Keeper()
	s.sent()
	at()
	if both {
		_ = syscall.Kill(keeper, syscall.SIGKILL)
	}
	m.KillHard()
	s.Settled(soon)
	s.start(m.Name)
}

// freeze freezes all of the master, its worker first, until the next one has done
// the work. If late, the worker then wakes before its node and keeper do: only the
// token can stop it.
func (s *shop) freeze(stop func(worker int), late bool) {
	s.t.Helper()
	m := s.Settled(soon)
	s.sent()
	keeper := m.Keeper()
	worker := m.WaitStatus("a worker", soon, func(st admin.Status) bool { return st.Workload != nil && st.Workload.PID != 0 }).Workload.PID
	stop(worker)
	m.FreezeWith(keeper)
	s.Settled(soon, s.Others(m)...)
	s.sent()
	stock := s.number(`SELECT pieces FROM stock`)
	_ = syscall.Kill(worker, syscall.SIGCONT)
	if late {
		lab.Wait(s.t, "the old worker is refused, or writes", soon, func() bool {
			return m.Count("refused: a newer master writes") > 0 || s.number(`SELECT pieces FROM stock`) != stock
		})
	}
	_ = syscall.Kill(keeper, syscall.SIGCONT)
	m.Signal(syscall.SIGCONT)
	s.Settled(soon)
}

// betweenOrders stops a worker that has orders in hand, and no transaction open.
func (s *shop) betweenOrders(worker int) {
	s.t.Helper()
	lab.Freeze(s.t, worker)
	s.order()
	lab.Wait(s.t, "the worker is between two orders", soon, func() bool {
		_ = syscall.Kill(worker, syscall.SIGCONT)
		time.Sleep(time.Millisecond) // it works on for so long
		lab.Freeze(s.t, worker)
		return s.number(`SELECT count(*) FROM outbox`) > 0 && s.number(`SELECT count(*) FROM orders WHERE NOT packed`) > 0 &&
			s.number(`SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() AND state <> 'idle'`) == 0
	})
}

// withinOrder stops a worker whose transaction is open, and has the gate's lock.
func (s *shop) withinOrder(worker int) {
	s.t.Helper()
	other, err := pgx.ConnectConfig(s.ctx, s.db.Config())
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = other.Close(s.ctx) }() // which gives the stock free
	if _, err := other.Exec(s.ctx, `BEGIN; SELECT FROM stock FOR NO KEY UPDATE`); err != nil {
		s.t.Fatal(err)
	}
	s.order()
	lab.Wait(s.t, "the worker waits for the stock", soon, func() bool {
		return s.number(`SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'`) > 0
	})
	lab.Freeze(s.t, worker)
}

// end counts.
func (s *shop) end() {
	s.t.Helper()
	s.sent()
	m := s.Settled(soon)
	lab.Wait(s.t, "no message is in flight", soon, func() bool { return len(inFlight(s.t, s.Cluster, m.Name)) == 0 })
	if taken := -s.number(`SELECT pieces FROM stock`); taken != s.orders {
		s.t.Errorf("%d pieces were taken from the stock for %d orders", taken, s.orders)
	}
	s.carrier.mu.Lock()
	defer s.carrier.mu.Unlock()
	twice := 0
	for n := range s.orders {
		id := fmt.Sprintf("o-%d", n+1)
		known := 0
		for _, i := range s.started {
			known += i.Count(id + " may be out")
		}
		requests := s.carrier.requests[id]
		if requests == 0 {
			s.t.Errorf("%s is lost", id)
		} else if requests-1 > known {
			s.t.Errorf("%s was sent %d times, and only %d times it was known that it may be out", id, requests, known)
		} else {
			twice += requests - 1
		}
	}
	s.t.Logf("%d orders, %d parcels; %d parcels were in doubt and sent again", s.orders, len(s.carrier.requests), twice)
}
