package diagnose

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// lagSettings returns the default settings.
func lagSettings(t *testing.T) *config.Settings {
	t.Helper()
	s, err := config.Load(config.Source{Hostname: "a", Environ: []string{"HOME=" + t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// lagStory is a master with one slave, whose lag is checked once a second.
type lagStory struct {
	facts *Facts
	lags  Lags
	slave *cache.Follower

	second int
	// slowFrom and slowUntil are the first and last seconds in which the slave was slow, and slowFor counts them.
	slowFrom, slowUntil, slowFor int
}

// newSlave returns a story whose slave has just connected to a master with 1000 records.
func newSlave(t *testing.T) *lagStory {
	f := &Facts{Now: time.Unix(0, 0), Settings: lagSettings(t)}
	f.Cache = cache.Status{Master: true, Pos: cache.Pos{N: 1000}, Followers: make([]cache.Follower, 1)}
	return &lagStory{facts: f, lags: Lags{}, slave: &f.Cache.Followers[0]}
}

// slaveInSync returns a story whose slave was last in sync in the second 0.
func slaveInSync(t *testing.T) *lagStory {
	s := newSlave(t)
	s.slave.Acked = 1000
	s.slave.InStep = true
	s.lags.Slow(s.facts)
	s.slave.InStep = false
	return s
}

// rate is a number of records in every so many seconds.
type rate struct{ records, every int }

func (r rate) at(second int) uint64 {
	if r.every == 0 || second%r.every != 0 {
		return 0
	}
	return uint64(r.records)
}

// pass lets seconds pass, in which the master writes and the slave acknowledges at the given rates.
func (s *lagStory) pass(seconds int, writes, acks rate) {
	for range seconds {
		s.second++
		s.facts.Now = s.facts.Now.Add(time.Second)
		s.facts.Cache.Pos.N += writes.at(s.second)
		s.slave.Acked = min(s.slave.Acked+acks.at(s.second), s.facts.Cache.Pos.N)
		s.slave.Behind = s.facts.Cache.Pos.N - s.slave.Acked
		s.slave.BehindBytes = 100 * int64(s.slave.Behind)

		if len(s.lags.Slow(s.facts)) > 0 {
			if s.slowFor == 0 {
				s.slowFrom = s.second
			}
			s.slowUntil = s.second
			s.slowFor++
		}
	}
}

// wantSlow checks that the slave was slow in exactly these seconds.
func (s *lagStory) wantSlow(t *testing.T, from, until int) {
	t.Helper()
	if s.slowFrom != from || s.slowUntil != until || s.slowFor != until-from+1 {
		t.Errorf("the slave was slow for %d s between %d and %d, want all seconds from %d to %d",
			s.slowFor, s.slowFrom, s.slowUntil, from, until)
	}
}

func (s *lagStory) wantNeverSlow(t *testing.T) {
	t.Helper()
	if s.slowFor > 0 {
		t.Errorf("the slave was slow from second %d to %d, want never", s.slowFrom, s.slowUntil)
	}
}

func TestLags(t *testing.T) {
	var none rate
	steady := rate{10, 1}

	t.Run("a slave that falls behind is slow after 30 s, until it gets closer", func(t *testing.T) {
		s := slaveInSync(t)
		s.pass(100, steady, rate{5, 1})
		s.pass(100, none, rate{5, 1})
		s.wantSlow(t, 30, 104)
	})
	t.Run("the acks of large entries are no progress while more entries are written", func(t *testing.T) {
		s := slaveInSync(t)
		s.pass(1, rate{1, 1}, none)
		s.pass(599, rate{1, 15}, rate{1, 20})
		s.wantSlow(t, 30, 600)
	})
	t.Run("a transfer that ends within 30 s raises nothing", func(t *testing.T) {
		s := slaveInSync(t)
		s.pass(29, rate{1, 1}, none)
		s.pass(60, none, rate{29, 1})
		s.wantNeverSlow(t)
	})
	t.Run("a slave may work off a burst for any time", func(t *testing.T) {
		s := slaveInSync(t)
		s.pass(10, rate{20, 1}, rate{1, 6})
		s.pass(1000, none, rate{1, 6})
		s.wantNeverSlow(t)
	})
	t.Run("a slave that loses ground with each burst is slow after five minutes", func(t *testing.T) {
		s := slaveInSync(t)
		s.pass(1, rate{600, 1}, none)
		s.pass(899, rate{600, 60}, rate{2, 1})
		s.wantSlow(t, 325, 900)
	})
	t.Run("a new slave may copy for any time, and then has to catch up", func(t *testing.T) {
		s := newSlave(t)
		s.slave.Snapshot = true
		s.pass(600, steady, none)
		s.slave.Snapshot = false
		s.pass(100, steady, none) // The end of the snapshot is still on its way.
		s.wantNeverSlow(t)

		s.pass(1, steady, rate{7000, 1})
		s.pass(99, steady, rate{5, 1})
		s.wantSlow(t, 735, 800)
	})
	t.Run("a copy that the log outruns three times is no progress", func(t *testing.T) {
		s := newSlave(t)
		s.slave.Snapshot = true
		for range 4 {
			s.pass(100, steady, none)
			s.facts.Cache.Counters.Cuts++
		}
		s.wantSlow(t, 330, 400)
	})
	t.Run("a slow slave stays slow when it reconnects for a snapshot", func(t *testing.T) {
		s := slaveInSync(t)
		s.pass(60, steady, rate{5, 1})
		s.slave.Snapshot = true
		s.slave.Acked = 0
		s.pass(60, steady, none)
		s.wantSlow(t, 30, 120)
	})
	t.Run("a slave that was silent may copy what it has missed", func(t *testing.T) {
		s := slaveInSync(t)
		s.slave.Silent = s.facts.Settings.Down()
		s.pass(100, steady, none)
		s.slave.Silent = 0
		s.pass(100, steady, rate{20, 1})
		s.wantNeverSlow(t)
	})
}

// putAtRandom puts entries of up to 20 kB, with pauses of up to a second, until ctx ends.
func putAtRandom(ctx context.Context, master *cachetest.Instance) {
	rng := rand.New(rand.NewPCG(1, 2))
	for ctx.Err() == nil {
		// A put may fail while a slave restarts.
		_, _ = master.Put(ctx, "orders", fmt.Sprint("order-", rng.IntN(200)), 100+rng.IntN(20_000), false)
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
	}
}

// Real caches run on a simulated network. The slaves take turns to restart without their copies, every three minutes.
// At the end the links become too slow for the load, which shows that the test would notice a slow slave.
func TestAnHourOfLoadWithRestartsMakesNoSlaveSlow(t *testing.T) {
	t.Parallel()
	settings := lagSettings(t)
	synctest.Test(t, func(t *testing.T) {
		l := cachetest.NewLab(cachetest.LabConfig{
			Caches: []cache.Spec{{Name: "orders", Eternal: true, Synchronous: true}},
			Change: func(cfg *cache.Config) { cfg.SocketTimeout = time.Second },
		})
		defer l.Close()
		master := l.Start("a")
		l.Start("b")
		l.Start("c")
		l.Elect(master)

		ctx, cancel := context.WithCancel(t.Context())
		var load sync.WaitGroup
		load.Go(func() { putAtRandom(ctx, master) })
		defer load.Wait()
		defer cancel()

		lags := Lags{}
		countAlarms := func(seconds int) (alarms int) {
			for range seconds {
				time.Sleep(time.Second)
				alarms += len(lags.Slow(&Facts{Now: time.Now(), Settings: settings, Cache: master.Cache.Status()}))
			}
			return alarms
		}

		for round := range effort.Count(system.Count(1, 2), 20) {
			name := []string{"b", "c"}[round%2]
			l.Kill(l.On(name), round%3 == 0)
			absence := 1 + 7*(round%8)
			alarms := countAlarms(absence)
			l.Fabric.On(name)
			l.Follow(l.Start(name), master)
			if alarms += countAlarms(180 - absence); alarms > 0 {
				t.Errorf("round %d has raised %d alarms, want none", round, alarms)
			}
			if slaves := master.Cache.Status().Followers; len(slaves) != 2 || !slaves[0].InStep || !slaves[1].InStep {
				t.Fatalf("after round %d the slaves are %+v, want two in sync", round, slaves)
			}
		}

		l.Fabric.SetLink(cachetest.Link{Delay: 30 * time.Millisecond, Buffer: 256})
		if countAlarms(120) == 0 {
			t.Errorf("no slave is slow on a slow link; the slaves are %+v", master.Cache.Status().Followers)
		}
	})
}

// The link carries the burst in about a minute. Meanwhile the slave lacks ever more records, but ever fewer bytes.
func TestSlaveThatWorksOffLargeEntriesBesideSmallWritesIsNotSlow(t *testing.T) {
	t.Parallel()
	settings := lagSettings(t)
	synctest.Test(t, func(t *testing.T) {
		l := cachetest.NewLab(cachetest.LabConfig{
			Caches: []cache.Spec{{Name: "orders", Eternal: true, Synchronous: true}},
			Change: func(cfg *cache.Config) {
				cfg.SocketTimeout = time.Second
				cfg.RingBytes = 8 << 20 // The burst has to fit into the log, or the slave would get a snapshot.
			},
		})
		defer l.Close()
		l.Fabric.SetLink(cachetest.Link{Delay: 30 * time.Millisecond, Buffer: 2048})
		master := l.Start("a")
		l.Start("b")
		l.Elect(master)

		orders, err := master.Cache.Named("orders")
		if err != nil {
			t.Fatal(err)
		}
		random := rand.NewChaCha8([32]byte{})
		put := func(count, size int) {
			for range count {
				value := make([]byte, size)
				_, _ = random.Read(value) // cannot fail
				if err := orders.Put(t.Context(), fmt.Sprint(random.Uint64()), value); err != nil {
					t.Fatal(err)
				}
			}
		}

		lags := Lags{}
		var mostBehind uint64
		for second := range 120 {
			if second == 10 {
				put(40, 100_000)
			}
			put(10, 10)
			time.Sleep(time.Second)

			status := master.Cache.Status()
			mostBehind = max(mostBehind, status.Followers[0].Behind)
			if len(lags.Slow(&Facts{Now: time.Now(), Settings: settings, Cache: status})) > 0 {
				t.Fatalf("in second %d the slave %+v is slow, want never", second, status.Followers[0])
			}
		}
		if mostBehind < 400 {
			t.Errorf("the slave lacked at most %d records, want the writes of 40 s or more", mostBehind)
		}
	})
}
