package adapters

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

// The beginning of an order's name says how its first delivery goes.
const (
	plain     = "plain"
	late      = "late"      // its caller gives up while the carrier has the order, and the handler goes on
	abandoned = "abandoned" // likewise, but the handler gives up too
)

// carrier receives the effects of a service. It also learns where the latest master serves.
type carrier struct {
	*httptest.Server

	mu      sync.Mutex // guards the fields below
	address string
	parcels map[string][]string // for each order, the ids with which it has arrived
	arrived map[string]func()   // what to call when an order arrives for the first time
	trap    func(order string)  // if not nil, the next plain order calls it before it is answered
}

func newCarrier(t *testing.T) *carrier {
	c := &carrier{parcels: map[string][]string{}, arrived: map[string]func(){}}
	c.Server = httptest.NewServer(c)
	t.Cleanup(c.Close)
	return c
}

func (c *carrier) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if r.URL.Path == "/address" {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.address = string(body)
		return
	}
	c.receive(string(body), httphook.ID(r))()
	time.Sleep(20 * time.Millisecond) // the carrier's work, which also limits the load
}

// receive records a parcel, and returns what has to happen before the answer.
func (c *carrier) receive(order, id string) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.parcels[order] = append(c.parcels[order], id)
	if len(c.parcels[order]) > 1 {
		return func() {}
	}
	c.arrived[order]()
	trap := c.trap
	if trap == nil || !strings.HasPrefix(order, plain) {
		return func() {}
	}
	c.trap = nil
	return func() { trap(order) }
}

// expect announces an order, and calls arrived with its first parcel.
func (c *carrier) expect(order string, arrived func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arrived[order] = arrived
}

// catch waits for the next order, and returns it. The service gets no answer for it until release is called.
func (c *carrier) catch(t *testing.T) (order string, release func()) {
	t.Helper()
	caught, released := make(chan string, 1), make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	c.mu.Lock()
	c.trap = func(order string) {
		caught <- order
		<-released
	}
	c.mu.Unlock()
	select {
	case order = <-caught:
	case <-time.After(patience):
		t.Fatal("no order arrives")
	}
	return order, release
}

func (c *carrier) master() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.address
}

func (c *carrier) received() map[string][]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.parcels)
}
