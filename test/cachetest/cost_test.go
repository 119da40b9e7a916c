package cachetest

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// This file counts what a message costs a durable master and its slave. Time is simulated, so the counts do not depend
// on the machine's load.

// syncCounters maps a directory to the *atomic.Int64 that counts its syncs.
var syncCounters sync.Map

// countSync counts a sync in a directory of syncCounters, and lets it take as long as on a fast disk.
func countSync(f *os.File) {
	if counter, ok := syncCounters.Load(filepath.Dir(f.Name())); ok {
		counter.(*atomic.Int64).Add(1)
		time.Sleep(300 * time.Microsecond)
	}
}

// meteredPair is a durable master and its slave.
type meteredPair struct {
	t             *testing.T
	master, slave *cache.Cache
	named         *cache.Named // on the master

	frames                   atomic.Int64 // frames with records that the slave has received
	masterSyncs, slaveSyncs  atomic.Int64
	masterClock, slavesClock atomic.Int64 // calls of Config.Now
}

func withMeteredPair(t *testing.T, story func(p *meteredPair)) {
	synctest.Test(t, func(t *testing.T) {
		p, fabric, began := &meteredPair{t: t}, NewFabric(1), time.Now()
		fabric.SetLink(Link{Delay: 50 * time.Microsecond})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer time.Sleep(10 * time.Second) // the last probes of memberlist need it to end
		defer running.Wait()
		defer stop()
		open := func(name string, syncs, clock *atomic.Int64) *cache.Cache {
			host, dir := fabric.Host(name), disks(t)
			syncCounters.Store(dir, syncs)
			c, err := cache.Open(cache.Config{
				Cluster: "lab", Name: name, Bind: netip.AddrPortFrom(host.Addr(), Port), Network: host,
				Caches: []cache.Spec{{Name: cache.DefaultName, Eternal: true, Synchronous: true}},
				Dir:    dir, Quorum: true, Durable: true,
				Now:   func() time.Duration { clock.Add(1); return time.Since(began) },
				Lease: func() time.Duration { return time.Hour },
			})
			p.must(err)
			running.Go(func() { _ = c.Run(ctx) })
			return c
		}
		p.master, p.slave = open("a", &p.masterSyncs, &p.masterClock), open("b", &p.slaveSyncs, &p.slavesClock)
		term := cache.Reign{Epoch: 1, Instance: p.master.Instance()}
		p.master.Internal().SetVoters(cache.Voters{
			Seq: 1, Quorum: 2, Own: 1, Slaves: map[cache.InstanceID]int{p.slave.Instance(): 1},
		})
		p.must(p.master.Promote(term))
		p.slave.Follow(term, p.master.Addr())
		time.Sleep(time.Second + 10*time.Millisecond) // ends between two pings
		running.Go(func() { _ = p.slave.Watch(ctx, func([]cache.Change) { p.frames.Add(1) }) })
		synctest.Wait()
		p.named, _ = p.master.Named(cache.DefaultName)
		for _, n := range []*atomic.Int64{&p.masterSyncs, &p.slaveSyncs, &p.masterClock, &p.slavesClock} {
			n.Store(0)
		}
		story(p)
	})
}

func (p *meteredPair) must(err error) {
	if err != nil {
		p.t.Helper()
		p.t.Fatal(err)
	}
}

// write writes an entry without waiting.
func (p *meteredPair) write(key string) cache.Pos {
	at, err := p.named.Write(p.t.Context(), key, []byte("v"), false)
	p.must(err)
	return at
}

func TestUnawaitedWriteSharesTheNextCommit(t *testing.T) {
	const messages = 200
	// during is the time from the start of a fence to the unawaited write, and after from its end to the next fence.
	for name, tt := range map[string]struct{ during, after time.Duration }{
		"while a commit is under way": {50 * time.Microsecond, 400 * time.Microsecond},
		"a round trip before":         {500 * time.Microsecond, 300 * time.Microsecond},
		"a millisecond before":        {500 * time.Microsecond, 1100 * time.Microsecond},
	} {
		t.Run(name, func(t *testing.T) {
			withMeteredPair(t, func(p *meteredPair) {
				var waited time.Duration
				for n := range messages {
					began := time.Now()
					time.AfterFunc(tt.during, func() { p.write(fmt.Sprint("end", n)) })
					p.must(p.master.Held(p.t.Context(), p.write(fmt.Sprint("fence", n))))
					waited += time.Since(began)
					time.Sleep(tt.after)
				}
				each := func(n *atomic.Int64) float64 { return float64(n.Load()) / messages }
				frames, master, slave := each(&p.frames), each(&p.masterSyncs), each(&p.slaveSyncs)
				p.t.Logf("a message takes %.2f frames, %.2f + %.2f syncs, %.2f + %.2f clock readings, and %v",
					frames, master, slave, each(&p.masterClock), each(&p.slavesClock), waited/messages)
				if max(frames, master, slave) > 1.1 { // pings and timers end a few delays early
					p.t.Error("the unawaited writes have frames or syncs of their own")
				}
				if each(&p.masterClock) > 1 || each(&p.slavesClock) > 1.1 {
					p.t.Error("an instance reads the clock more than once for a commit")
				}
				time.Sleep(time.Second)
			})
		})
	}
}

func TestWaitingEndsTheDelayOfUnawaitedWrites(t *testing.T) {
	for name, wait := range map[string]func(p *meteredPair, at cache.Pos){
		"fence":   func(p *meteredPair, at cache.Pos) { p.must(p.master.Held(p.t.Context(), at)) },
		"flush":   func(p *meteredPair, _ cache.Pos) { p.must(p.master.Flush(p.t.Context())) },
		"put":     func(p *meteredPair, _ cache.Pos) { p.must(p.named.Put(p.t.Context(), "other", nil)) },
		"removal": func(p *meteredPair, _ cache.Pos) { p.must(p.named.Remove(p.t.Context(), "k")) },
		"seal": func(p *meteredPair, _ cache.Pos) {
			p.master.Seal()
			time.Sleep(100 * time.Microsecond)
		},
		"ack": func(p *meteredPair, at cache.Pos) { p.must(p.master.Acked(p.t.Context(), p.slave.Instance(), at.N)) },
	} {
		t.Run(name, func(t *testing.T) {
			withMeteredPair(t, func(p *meteredPair) {
				began, at := time.Now(), p.write("k")
				wait(p, at)
				if took := time.Since(began); took > 500*time.Microsecond || p.slave.Pos().Less(at) {
					p.t.Errorf("after %v the slave is at %v, and the write at %v", took, p.slave.Pos(), at)
				}
			})
		})
	}
}

func TestUnawaitedWritesAreStoredWithinMilliseconds(t *testing.T) {
	withMeteredPair(t, func(p *meteredPair) {
		first := p.write("first")
		for n := range 10 { // later writes do not prolong the delay
			time.Sleep(500 * time.Microsecond)
			p.write(fmt.Sprint(n))
		}
		if p.slave.Pos().Less(first) || p.masterSyncs.Load() == 0 || p.slaveSyncs.Load() == 0 {
			p.t.Errorf("the slave is at %v, after %d + %d syncs",
				p.slave.Pos(), p.masterSyncs.Load(), p.slaveSyncs.Load())
		}
	})
}
