package ha_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/ha/hatest"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestRequestsAreDeliveredWithoutWork(t *testing.T) {
	system.MostlyWaits(t)
	var charges, tries atomic.Int32
	charge := func(context.Context, string) (int32, error) { return charges.Add(1), nil }
	ship := func(context.Context, string) (any, error) {
		if tries.Add(1) == 1 {
			return nil, errors.New("no carrier")
		}
		return nil, nil
	}
	order := func(w http.ResponseWriter, r *http.Request) {
		_, err := profiler.Effect(r.Context(), "charge", "", charge)
		if err == nil {
			_, err = profiler.Effect(r.Context(), "ship", "", ship)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.WriteHeader(http.StatusCreated)
	}
	c := hatest.New(t, 3, ha.Config{Lease: 2 * time.Second}, func(i *hatest.Instance) {
		options := httphook.Options{Caller: func(*http.Request) string { return "ann" }}
		once := httphook.Middleware(i.Profiler().Workflow("orders"), options)
		i.Mux.Handle("/", i.OnMaster(once(http.HandlerFunc(order))))
	})
	err := c.Slaves()[0].Profiler().Workflow("orders").Deliver(t.Context(), "o-1", func(context.Context) error {
		t.Error("a slave runs the handler")
		return nil
	})
	if err == nil || profiler.IsPermanent(err) {
		t.Errorf("Deliver on a slave has returned %v", err)
	}

	post := func(want int) {
		t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
		r.Header.Set("Idempotency-Key", "o-17")
		c.Slaves()[0].Mux.ServeHTTP(w, r)
		if w.Code != want || charges.Load() != 1 {
			t.Fatalf("status %d after %d charges, want %d after one: %s", w.Code, charges.Load(), want, w.Body)
		}
	}
	post(http.StatusInternalServerError)
	c.HandOver()
	post(http.StatusCreated)
}

func TestOneWorkflowServesEachTermAndNoSlave(t *testing.T) {
	system.MostlyWaits(t)
	orders := map[string]*profiler.Step{}
	var mu sync.Mutex
	c := hatest.New(t, 2, ha.Config{Lease: 2 * time.Second}, func(i *hatest.Instance) {
		mu.Lock()
		defer mu.Unlock()
		orders[i.Name] = i.Profiler().Workflow("orders")
	})
	var charges int
	handle := charging(&charges, new(error))
	refuses := func(i *hatest.Instance) {
		t.Helper()
		if err := orders[i.Name].Deliver(t.Context(), "refused", handle); err == nil || profiler.IsPermanent(err) {
			t.Errorf("Deliver outside a term has returned %v", err)
		}
	}
	for term := range 3 {
		refuses(c.Slaves()[0])
		w := orders[c.Master().Name]
		var err error
		for id := range term + 1 {
			err = errors.Join(err, w.Deliver(t.Context(), strconv.Itoa(id), handle))
		}
		if err != nil || charges != term+1 {
			t.Fatalf("%d charges for %d orders, error %v", charges, term+1, err)
		}
		c.HandOver()
	}
	last := c.Master()
	last.Stop()
	refuses(last)
}

// fillMap puts ever smaller values until none fits, and returns their total size.
func fillMap(t *testing.T, master *hatest.Instance) (stored int) {
	t.Helper()
	for n, size := 0, 1<<19; size > 0; n++ {
		err := master.Put(t.Context(), strconv.Itoa(n), make([]byte, size))
		switch {
		case err == nil:
			stored += size
		case errors.Is(err, ha.ErrFull):
			size /= 2
		default:
			t.Fatal(err)
		}
	}
	return stored
}

func TestProfilerReservesRoomBesideAFullMap(t *testing.T) {
	system.Bulky(t)
	system.MostlyWaits(t)
	// The lease is long, because the large puts can stall a busy machine.
	cfg := ha.Config{Lease: 5 * time.Second, Set: []string{"failover.cache.max.bytes=16777216"}}
	withProfiler, without := hatest.New(t, 1, cfg, nil), hatest.New(t, 1, cfg, nil)
	orders := withProfiler.Master().Profiler().Workflow("orders")

	share := float64(fillMap(t, withProfiler.Master())) / float64(fillMap(t, without.Master()))
	if share < 0.8 || share > 0.9 {
		t.Errorf("beside a profiler the map stores %.2f of what it stores without one, want about 7/8", share)
	}

	var charges int
	for range 2 {
		if err := orders.Deliver(t.Context(), "o-17", charging(&charges, new(error))); err != nil || charges != 1 {
			t.Fatalf("%d charges, error %v", charges, err)
		}
	}
}
