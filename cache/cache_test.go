package cache

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// Slaves refuse writes, and receive the master's puts and removals from before and after they connect.
func TestFollow(t *testing.T) {
	master, b, c := start(t, "a", nil), start(t, "b", nil), start(t, "c", nil)
	if err := b.named().Put(t.Context(), "k", nil); !errors.Is(err, ErrNotMaster) {
		t.Fatalf("put on a slave = %v, want %v", err, ErrNotMaster)
	}

	master.promote(1)
	master.put("before", "1")
	for _, s := range []*instance{b, c} {
		s.Follow(master.term(1), master.Addr())
	}

	for n := range 1000 {
		master.put(fmt.Sprint("key", n%100), fmt.Sprint(n))
	}
	if err := master.named().PutInFlight(t.Context(), "flying", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if err := master.named().Remove(t.Context(), "before"); err != nil {
		t.Fatal(err)
	}

	awaitSameCopy(t, master, b, c)
	e, ok := c.named().Get("flying")
	if !ok || !e.InFlight || string(e.Value) != "x" {
		t.Fatalf("flying = %+v, %v, want the value x in flight", e, ok)
	}
	if _, ok := c.named().Get("before"); ok {
		t.Fatal("the slave still has the removed entry")
	}
}

func TestSynchronousPutIsHeldByAll(t *testing.T) {
	master, b, c := start(t, "a", synchronous), start(t, "b", synchronous), start(t, "c", synchronous)
	master.promote(1)
	b.Follow(master.term(1), master.Addr())
	c.Follow(master.term(1), master.Addr())
	await(t, "both in sync", func() bool { return master.countEvents(EventInStep) == 2 })

	// Each slave has the entry as soon as its put returns.
	for n := range 200 {
		key := fmt.Sprint("key", n)
		master.put(key, "v")
		for _, slave := range []*instance{b, c} {
			if _, ok := slave.named().Get(key); !ok {
				t.Fatalf("%s does not hold %s, which was acknowledged", slave.cfg.Name, key)
			}
		}
	}
	if err := master.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestSnapshotToAJoinerWhileWritesGoOn(t *testing.T) {
	t.Parallel()
	small := func(cfg *Config) { cfg.RingBytes = 1 << 20 }
	master, joiner := start(t, "a", small), start(t, "b", small)
	master.promote(1)

	// The entries overflow the log in memory, so the slave needs a snapshot.
	entries := system.Count(7000, 20000)
	for n := range entries {
		master.put(fmt.Sprint("key", n), fmt.Sprintf("%0200d", n))
	}

	joiner.Follow(master.term(1), master.Addr())
	for n := range entries {
		if n%3 == 0 {
			if err := master.named().Remove(t.Context(), fmt.Sprint("key", n)); err != nil {
				t.Fatal(err)
			}
		} else {
			master.put(fmt.Sprint("key", n+entries/4), "new")
		}
	}

	awaitSameCopy(t, master, joiner)
	if joiner.countEvents(EventSnapshot) == 0 {
		t.Fatal("there was no snapshot")
	}
}

// A successor fetches what another slave has received. What only the old master has becomes diverged entries.
func TestTakeOverAndOrphans(t *testing.T) {
	oldMaster, successor, slave := start(t, "a", nil), start(t, "b", nil), start(t, "c", nil)
	oldMaster.promote(1)
	successor.Follow(oldMaster.term(1), oldMaster.Addr())
	slave.Follow(oldMaster.term(1), oldMaster.Addr())
	oldMaster.put("common", "1")
	awaitSameCopy(t, oldMaster, successor, slave)

	// The successor misses the next write, which the other slave receives.
	successor.Release()
	oldMaster.put("late", "2")
	awaitSameCopy(t, oldMaster, slave)

	// Only the old master has the next two writes.
	slave.Release()
	oldMaster.put("alone", "3")
	oldMaster.put("common", "a's")

	// The barrier before the takeover fetches the missed write from that slave.
	if _, err := successor.Barrier(t.Context(), 2, []netip.AddrPort{slave.Addr()}); err != nil {
		t.Fatal(err)
	}
	successor.promote(2)
	if e, ok := successor.named().Get("late"); !ok || string(e.Value) != "2" {
		t.Fatalf("late = %v, %v, want the value 2", e, ok)
	}

	// The old master returns as a slave.
	slave.Follow(successor.term(2), successor.Addr())
	successor.put("common", "b's")
	oldMaster.Follow(successor.term(2), successor.Addr())
	if err := oldMaster.named().Put(t.Context(), "x", nil); !errors.Is(err, ErrNotMaster) {
		t.Fatalf("put on a deposed master: %v", err)
	}

	// The successor applies the write of the key that it has not changed. Each instance lists the other one.
	for _, i := range []*instance{oldMaster, successor, slave} {
		await(t, "orphans at "+i.cfg.Name, func() bool { return len(i.named().Orphans()) == 1 })
	}
	awaitSameCopy(t, successor, oldMaster, slave)

	got := map[string]string{}
	for _, o := range slave.named().Orphans() {
		got[o.Key] = string(o.Value)
		if o.From != oldMaster.Instance() || o.Orphan.Epoch != 1 {
			t.Errorf("orphan %+v does not say that it was a's", o)
		}
	}
	if want := map[string]string{"common": "a's"}; !maps.Equal(got, want) {
		t.Fatalf("orphans %v, want %v", got, want)
	}
	if got := oldMaster.contents(); got["common"] != "b's" || got["alone"] != "3" {
		t.Fatalf("the entries are %v, want common=b's and alone=3", got)
	}
}

func BenchmarkPut(b *testing.B) {
	for _, keys := range []int{1000, 100_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			ctx := b.Context()
			open := func(name string) *Cache {
				c, err := Open(Config{Cluster: "bench", Name: name, Bind: netip.MustParseAddrPort("127.0.0.1:0")})
				if err != nil {
					b.Fatal(err)
				}
				go func() { _ = c.Run(ctx) }()
				return c
			}
			m, s1, s2 := open("m"), open("s1"), open("s2")
			r := Reign{1, m.Instance()}
			if err := m.Promote(r); err != nil {
				b.Fatal(err)
			}
			s1.Follow(r, m.Addr())
			s2.Follow(r, m.Addr())
			names := make([]string, keys)
			for i := range names {
				names[i] = fmt.Sprintf("key:%012d", i)
			}
			n, _ := m.Named(DefaultName)
			value := make([]byte, 200)
			b.ResetTimer()
			for i := range b.N {
				_ = n.Put(ctx, names[i%keys], value)
			}
			for s1.Pos() != m.Pos() || s2.Pos() != m.Pos() {
				time.Sleep(100 * time.Microsecond)
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "puts/s")
			b.ReportMetric(float64(m.Status().Counters.Cuts), "cuts")
		})
	}
}

func TestOpenRejectsAListenerWithoutAnAddress(t *testing.T) {
	host := newGossipNet().at(netip.Addr{})
	_, err := Open(Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), Network: host})

	if !strings.Contains(fmt.Sprint(err), "is not a valid listen address") {
		t.Errorf("Open = %v, want an error about the listen address", err)
	}
}

// The file "intact" vouches that the disk has each acknowledged record. An instance that is not durable acknowledges
// records earlier, and an old release does not update the file.
func TestOpenRemovesTheIntactFileUnlessItStaysTrue(t *testing.T) {
	for _, tt := range []struct {
		name                 string
		change               func(*Config)
		wantFile, wantIntact bool
	}{
		{name: "durable", change: func(*Config) {}, wantFile: true, wantIntact: true},
		{name: "no longer durable", change: func(cfg *Config) { cfg.Durable = false }, wantIntact: true},
		{name: "after an old release", change: afterDowngrade},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			before := openMaster(t, durableIn(dir))
			before.disk.save(whileRunning)
			wantCallResult(t, "Close", before.Close(), nil)

			after := openCache(t, durableIn(dir), tt.change)

			_, err := os.Stat(filepath.Join(dir, intactFileName))
			if hasFile := !errors.Is(err, fs.ErrNotExist); hasFile != tt.wantFile {
				t.Errorf("the file exists = %v, want %v", hasFile, tt.wantFile)
			}
			if got := after.Integrity().Intact; got != tt.wantIntact {
				t.Errorf("the copy is intact = %v, want %v", got, tt.wantIntact)
			}
		})
	}
}

func TestRunReportsABrokenListenerUnlessItsContextHasEnded(t *testing.T) {
	for isStopped, want := range map[bool]error{false: net.ErrClosed, true: nil} {
		runInBubble(t, fmt.Sprint("isStopped=", isStopped), func(t *testing.T) {
			// Run delivers all events before it returns, so a blocked callback keeps it from returning.
			unblock := make(chan struct{})
			a := openMaster(t, func(cfg *Config) { cfg.OnEvent = func(Event) { <-unblock } })
			a.emit(Event{Type: EventMember})

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			a.port.CloseListener()
			done := blockedInBubble(t, func() error { return a.Run(ctx) })

			if isStopped {
				cancel()
			}
			close(unblock)
			awaitResult(t, done, want)
		})
	}
}

func TestCacheIsSynchronousByDefault(t *testing.T) {
	c, err := Open(Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	if _, isSynchronous, _ := c.Standing(); !isSynchronous {
		t.Error("a cache without a Spec is asynchronous, want it synchronous")
	}
}

func TestRunSendsTheRestOfTheLogBeforeItReturns(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		const puts = 5000
		master, slave := sim.start("a", nil), sim.start("b", nil)
		master.promote(1)
		master.lead(1, slave)
		for n := range puts {
			master.put(fmt.Sprint("o-", n), "paid")
		}

		began := time.Now()
		master.endRun()
		if got := len(slave.contents()); got != puts {
			t.Errorf("the slave has %d entries, want %d", got, puts)
		}
		if took := time.Since(began); took >= master.cfg.SocketTimeout {
			t.Errorf("the stop took %v, want less than the socket timeout", took)
		}
	})
}

func TestStoppingMasterGivesUpOnASilentSlave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		m.slaveInSync(1)
		put := func() error { return m.named().Put(t.Context(), "o-17", []byte("paid")) }
		waiting := blockedInBubble(t, put)

		began := time.Now()
		m.finishLog()
		if took := time.Since(began); took != steppedTimeout {
			t.Errorf("the master waited for %v, want one socket timeout", took)
		}
		wantCallResult(t, "a put during the stop", put(), ErrClosed)

		passTime(steppedTimeout)
		m.dropSilentSlaves()
		m.shutDown()
		wantCallResult(t, "the put that the slave lacks", <-waiting, ErrOutcome)
	})
}

func TestStoppingMasterDoesNotWaitForADisconnectedSlave(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		master, slave := sim.start("a", synchronous), sim.start("b", synchronous)
		master.promote(1)
		master.lead(1, slave)
		slave.Release()
		waiting := blockedInBubble(t, func() error { return master.named().Put(t.Context(), "o-17", []byte("paid")) })

		began := time.Now()
		master.endRun()
		if took := time.Since(began); took >= master.cfg.SocketTimeout {
			t.Errorf("the stop took %v, want less than the socket timeout", took)
		}
		wantCallResult(t, "the put that the slave lacks", <-waiting, ErrOutcome)
	})
}

func TestWritesFailWithErrClosedAfterTheShutdown(t *testing.T) {
	a := openMaster(t)
	a.shutDown()

	wantCallResult(t, "Put", a.named().Put(t.Context(), "k", nil), ErrClosed)
	wantCallResult(t, "Remove", a.named().Remove(t.Context(), "k"), ErrClosed)
}

func TestEncryptionCannotBeSwitchedOnOrOffWhileRunning(t *testing.T) {
	for _, tt := range []struct {
		name     string
		from, to [][32]byte
		allowed  bool
	}{
		{"switching on", nil, [][32]byte{{1}}, false},
		{"switching off", [][32]byte{{1}}, nil, false},
		{"changing the key", [][32]byte{{1}}, [][32]byte{{2}}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := openCache(t, func(cfg *Config) { cfg.Keys = tt.from })
			if err := a.SetKeys(tt.to); (err == nil) != tt.allowed {
				t.Errorf("%s = %v, want success = %v", tt.name, err, tt.allowed)
			}
		})
	}
}

// Config.Now is not set, and the lease ends at the time 0, which the host's clock has passed.
func TestLeaseIsMeasuredByTheHostsClockByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, func(cfg *Config) { cfg.Lease = func() time.Duration { return 0 } })
		time.Sleep(time.Second)

		wantCallResult(t, "Put with an expired lease", a.named().Put(t.Context(), "k", nil), ErrNotMaster)
	})
}

func TestLongLoopYieldsTheLockToOtherCallers(t *testing.T) {
	c := openCache(t).Cache
	c.mu.Lock()
	defer c.mu.Unlock()

	served := make(chan Pos, 1)
	go func() { served <- c.Pos() }()

	await(t, "the other caller gets the lock", func() bool {
		c.yieldLock(entriesPerLock)
		return len(served) > 0
	})
}

// A full queue drops a further event about a member, but not EventDeposed, which the election needs.
func TestFullEventQueueAcceptsOnlyTheEventsOfTheElection(t *testing.T) {
	delivered := map[EventType]int{}
	queue := &eventQueue{onEvent: func(e Event) { delivered[e.Type]++ }, wake: newSignal()}
	for range maxEvents + 1 {
		queue.put(Event{Type: EventMember})
	}
	queue.put(Event{Type: EventDeposed})

	queue.run(impatientContext())
	if delivered[EventMember] != maxEvents || delivered[EventDeposed] != 1 {
		t.Errorf("delivered events = %v, want %d of members and the deposition", delivered, maxEvents)
	}
}

// A stream stays open during a rotation of keys for as long as its key is accepted.
func TestRotation(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		keyed := func(cfg *Config) { cfg.Keys = [][32]byte{keyA} }
		master, slave := sim.start("a", keyed), sim.start("b", keyed)
		master.promote(1)
		slave.Follow(master.term(1), master.Addr())

		streamsOpened := func(n int) func() bool {
			return func() bool { return slave.countEvents(EventConnected) == n && master.countEvents(EventInStep) == n }
		}
		await(t, "the slave is in sync", streamsOpened(1))

		// Both instances first accept key B, and then prefer it.
		for _, step := range []struct {
			of   *instance
			keys [][32]byte
		}{{master, [][32]byte{keyA, keyB}}, {slave, [][32]byte{keyA, keyB}}, {master, [][32]byte{keyB, keyA}},
			{slave, [][32]byte{keyB, keyA}}} {
			if err := step.of.SetKeys(step.keys); err != nil {
				t.Fatal(err)
			}
			master.put("key", "v")
			awaitSameCopy(t, master, slave)
		}
		if !streamsOpened(1)() {
			t.Error("a stream ended whose key is accepted")
		}

		// The master drops key A, with which the stream was opened.
		if err := master.SetKeys([][32]byte{keyB}); err != nil {
			t.Fatal(err)
		}
		await(t, "the stream is opened anew", streamsOpened(2))
	})
}
