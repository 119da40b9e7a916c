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

// The master's Mirror writes the state of each message to FAILOVER_CACHE, and the slave's reads it there.
func Example() {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()

	inSync := make(chan struct{})
	noteInSync := sync.OnceFunc(func() { close(inSync) })
	open := func(name string, peers ...string) (*cache.Cache, *mirror.Mirror) {
		c, err := cache.Open(cache.Config{
			Cluster:    "example",
			Name:       name,
			Bind:       netip.MustParseAddrPort("127.0.0.1:0"),
			Peers:      peers,
			AutoFollow: true,
			Format:     mirror.Format(),
			OnEvent: func(e cache.Event) {
				if e.Type == cache.EventInStep && name == "a" {
					noteInSync()
				}
			},
		})
		if err != nil {
			panic(err)
		}
		running.Go(func() { _ = c.Run(ctx) })

		m, err := mirror.New(mirror.Config{Cache: c})
		if err != nil {
			panic(err)
		}
		return c, m
	}
	masterCache, master := open("a")
	_, slave := open("b", masterCache.Addr().String())

	// An instance does this when it has won the election.
	if err := masterCache.Promote(cache.Reign{Epoch: 1, Instance: masterCache.Instance()}); err != nil {
		panic(err)
	}
	master.Reset()
	<-inSync

	// The Mirror is a plugin of the profiler.
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{master}})
	if err != nil {
		panic(err)
	}
	running.Go(func() { _ = p.Run(ctx) })

	orders := p.Workflow("orders")
	fmt.Println(orders.Deliver(ctx, "o-1", func(context.Context) error { return nil }))
	fmt.Println(orders.Deliver(ctx, "o-2", func(context.Context) error {
		return profiler.Permanent(errors.New("sold out"))
	}))

	// Deliver has waited for the commit, so the slave has both outcomes.
	for _, id := range []string{"o-1", "o-2"} {
		message, _ := slave.Get(id)
		fmt.Println(message.ID, message.Workflow, message.State)
	}
	// Output:
	// <nil>
	// sold out
	// o-1 orders done
	// o-2 orders failed
}
