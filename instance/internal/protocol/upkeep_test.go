package protocol

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/broadcast"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
	"github.com/interlok-ha/interlok-ha/listen"
)

// Pods that were made anew have other addresses, and the regular look-up comes only every 30 s.
func TestAnInstanceThatHearsNobodyResolvesItsPeersAgain(t *testing.T) {
	s := &config.Settings{Cluster: "orders", Election: config.Election{Delay: 200 * time.Millisecond}}
	in, out, err := NewCodecs(s, nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var host atomic.Int32
		lookup := func(context.Context, string, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, byte(host.Load())})}, nil
		}
		p := &elections{cfg: Config{Settings: s}, conn: new(mcast.Conn)} // nothing is sent or received
		n := &p.network
		n.Listen, err = listen.New(listen.Config{Conn: p.conn, Codec: in, Self: heartbeat.InstanceID{1}})
		if err != nil {
			t.Fatal(err)
		}
		n.Broadcast, err = broadcast.New(broadcast.Config{
			Conn: p.conn, Codec: out, Peers: []string{"b:2710"}, Lookup: lookup,
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		wg.Go(func() { _ = n.Broadcast.Run(ctx) }) // it always returns nil
		synctest.Wait()
		host.Store(7)
		for range 3 {
			time.Sleep(time.Second)
			p.Upkeep(election.View{})
		}
		synctest.Wait()
		if got := n.Broadcast.Targets(); len(got) != 1 || got[0].String() != "192.0.2.7:2710" {
			t.Errorf("after 3 s the heartbeats go to %v", got)
		}
	})
}
