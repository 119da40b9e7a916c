package ha_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/ha"
)

// One of three machines. Whichever is master sends a report each minute, and a hand-over waits for it.
func Example() {
	ctx := context.Background()
	c, err := ha.Join(ctx, ha.Config{
		Cluster: "reports",
		Quorum:  2,
		Peers:   []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"},
		KeyFile: "/etc/reports/key",
		Lease:   time.Second,
	})
	if err != nil {
		log.Fatal(err)
	}
	c.Every(ctx, time.Minute, func() {
		err := c.Do(ctx, func(ctx context.Context) error { // this context ends if mastership is lost
			return c.Put(ctx, "last-report", []byte(time.Now().String()))
		})
		if err != nil {
			log.Print(err)
		}
	})
	log.Print(c.Close())
}

// Any instance can follow a map without missing a change.
func ExampleCluster_Map_watch() {
	ctx := context.Background()
	c, err := ha.Join(ctx, ha.Config{Cluster: "shop", Quorum: 2, KeyFile: "key", Maps: []string{"prices"}})
	if err != nil {
		log.Fatal(err)
	}
	prices, err := c.Map("prices")
	if err != nil {
		log.Fatal(err)
	}
	for err = cache.ErrLagged; errors.Is(err, cache.ErrLagged); { // after a lag, list the entries again
		entries, at := prices.Listing()
		fmt.Println(len(entries), "prices")
		err = prices.WatchFrom(ctx, at, func(changes []cache.Change) { fmt.Println(len(changes), "changes") })
	}
}

// alone are settings for an example: one instance, which is master at once and meets no other.
func alone(name string) (set []string, end func()) {
	dir, err := os.MkdirTemp("", "ha")
	if err != nil {
		panic(err)
	}
	return []string{
		"failover.interface=lo", "failover.group=239.255.27.1", "failover.delay=50", "failover.retries=10",
		"failover.state.dir=" + dir + "/" + name,
	}, func() { _ = os.RemoveAll(dir) }
}

// A program that stores values under /{key}. Each instance answers GET from its own copy, and
// forwards PUT to the master.
func ExampleJoin() {
	ctx := context.Background()
	set, end := alone("join") // your program needs none of these
	defer end()
	c, err := ha.Join(ctx, ha.Config{
		Cluster: "example-join", Name: "a", Addr: "192.0.2.1:8080", Log: slog.New(slog.DiscardHandler), Set: set,
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { fmt.Println("handed over:", c.Close()) }()

	mux := http.NewServeMux()
	mux.HandleFunc("GET /{key}", func(w http.ResponseWriter, r *http.Request) {
		value, _ := c.Get(r.Context(), r.PathValue("key"))
		_, _ = w.Write(value)
	})
	mux.Handle("PUT /{key}", c.OnMaster(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err == nil {
			err = c.Put(r.Context(), r.PathValue("key"), value)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})))

	put := httptest.NewRecorder() // waits for the first master
	mux.ServeHTTP(put, httptest.NewRequest("PUT", "/color", strings.NewReader("green")))
	get := httptest.NewRecorder()
	mux.ServeHTTP(get, httptest.NewRequest("GET", "/color", nil))
	fmt.Println(put.Code, get.Body)
	// Output:
	// 200 green
	// handed over: <nil>
}

// A job that runs on one instance at a time.
func ExampleCluster_Every() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	set, end := alone("every")
	defer end()
	c, err := ha.Join(ctx, ha.Config{Cluster: "example-every", Name: "a", Log: slog.New(slog.DiscardHandler), Set: set})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = c.Close() }()
	c.Every(ctx, 20*time.Millisecond, func() {
		fmt.Println("the master sends the report")
		stop() // your program goes on
	})
	// Output: the master sends the report
}

// Several jobs count in one entry of a second map, and none of them loses what another added.
func ExampleCluster_Map() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	set, end := alone("map")
	defer end()
	c, err := ha.Join(ctx, ha.Config{Cluster: "example-map", Name: "a", Maps: []string{"sold"}, Log: slog.New(slog.DiscardHandler), Set: set})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = c.Close() }()
	sold, err := c.Map("sold")
	if err != nil {
		fmt.Println(err)
		return
	}
	c.Every(ctx, 20*time.Millisecond, func() {
		old, _ := sold.Get("spoons")
		if err := sold.Swap(ctx, "spoons", old.Value, append(old.Value, '|')); err != nil {
			return // another job was first; cache.ErrChanged
		}
		if now, _ := sold.Get("spoons"); len(now.Value) == 3 {
			fmt.Println("sold:", string(now.Value))
			stop()
		}
	})
	// Output: sold: |||
}
