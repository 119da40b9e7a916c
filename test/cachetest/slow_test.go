package cachetest

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// largeEntry needs half a minute on a slow link, which is longer than any timeout of a stream.
const largeEntry = 930_000

// slowLink carries about 32 kB a second.
var slowLink = Link{Delay: 30 * time.Millisecond, Buffer: 1 << 10}

// slowReader is a network whose outgoing connections receive about 32 kB a second.
type slowReader struct{ cache.Network }

func (n slowReader) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, to)
	if err != nil {
		return nil, err
	}
	return slowConn{conn}, nil
}

type slowConn struct{ net.Conn }

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 1<<10)])
	time.Sleep(time.Duration(n) * time.Second / 32_000)
	return n, err
}

// withSlowC gives the instance c a slow link. The socket timeout is longer than the pause between its acks.
func withSlowC(cfg *cache.Config) {
	cfg.SocketTimeout = time.Second
	if cfg.Name == "c" {
		cfg.Network = slowReader{cfg.Network}
	}
}

func TestTricklingSlaveKeepsItsStreamAndDelaysNoCommit(t *testing.T) {
	lab(t, 3, LabConfig{Change: withSlowC}, func(l *Lab, at []*Instance) {
		master, slow := at[0], at[2]
		began := time.Now()
		fill(t, master, "sync", 1, largeEntry)
		if took := time.Since(began); took > 1300*time.Millisecond {
			l.Fail("the put took %v, want about the socket timeout of 1 s", took)
		}

		time.Sleep(15 * time.Second)
		for _, f := range master.Cache.Status().Followers {
			if f.Silent > time.Second {
				l.Fail("%s is shown as silent for %v, want at most 1 s", f.Name, f.Silent)
			}
		}

		time.Sleep(20 * time.Second)
		if got, want := slow.Cache.Pos(), master.Cache.Pos(); got != want {
			l.Fail("the slow slave is at %v, want %v", got, want)
		}
		if master.saw(cache.EventBroken) {
			l.Fail("a stream has broken, want all to stay open")
		}
	})
}

func TestSlaveThatFreezesWithinAFrameLosesItsStream(t *testing.T) {
	lab(t, 3, LabConfig{Change: withSlowC}, func(l *Lab, at []*Instance) {
		fill(t, at[0], "sync", 1, largeEntry)
		time.Sleep(5 * time.Second)
		if at[0].saw(cache.EventBroken) {
			l.Fail("the stream has broken before the freeze, want it open")
		}

		l.Stall(at[2])
		time.Sleep(4500 * time.Millisecond)
		if !at[0].saw(cache.EventBroken) {
			l.Fail("the stream is open 4.5 s after the freeze, want it closed")
		}
	})
}

func TestLargeDivergedEntryPassesASlowLink(t *testing.T) {
	lab(t, 2, LabConfig{}, func(l *Lab, at []*Instance) {
		former, master := at[0], at[1]
		l.Fabric.sever("a", "b")
		fill(t, former, "async", 1, largeEntry)
		l.Elect(master)
		fill(t, master, "async", 1, 100) // The same key conflicts, so that the diverged entry is listed.

		l.Fabric.SetLink(slowLink)
		l.Fabric.HealAll()
		l.Follow(former, master)
		time.Sleep(90 * time.Second)

		named, err := former.Cache.Named("async")
		l.must(err)
		if got := len(named.Orphans()); got != 1 || len(master.inSync()) != 1 {
			l.Fail("%d diverged entries are logged and %d slaves in sync, want 1 and 1", got, len(master.inSync()))
		}
	})
}
