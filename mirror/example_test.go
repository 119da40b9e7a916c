package mirror_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// A Mirror writes the state of each message to FAILOVER_CACHE. This example has only a master; that of package cache
// shows how a slave receives the entries.
func Example() {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()

	c, err := cache.Open(cache.Config{Cluster: "example", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	if err != nil {
		panic(err)
	}
	running.Go(func() { _ = c.Run(ctx) })

	// The Mirror is a plugin of the profiler.
	messages, err := mirror.New(mirror.Config{Cache: c})
	if err != nil {
		panic(err)
	}
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{messages}})
	if err != nil {
		panic(err)
	}
	running.Go(func() { _ = p.Run(ctx) })

	// An instance does this when it has won the election.
	if err := c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}); err != nil {
		panic(err)
	}
	messages.Reset()

	orders := p.Workflow("orders")
	fmt.Println(orders.Deliver(ctx, "o-1", func(context.Context) error { return nil }))
	fmt.Println(orders.Deliver(ctx, "o-2", func(context.Context) error {
		return profiler.Permanent(errors.New("sold out"))
	}))

	for _, id := range []string{"o-1", "o-2"} {
		message, _ := messages.Get(id)
		fmt.Println(message.ID, message.Workflow, message.State)
	}
	// Output:
	// <nil>
	// sold out
	// o-1 orders done
	// o-2 orders failed
}
