package failover_test

import (
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

var hours = flag.Float64("hours", effort.Count(0.1, 0.5), "virtual hours of the random test of managers")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCrashHandOverAndReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		disks := []*disk{{}, {}, {}}
		xs := make([]*instance, 3)
		for i := range xs {
			xs[i] = c.run(i, disks[i])
		}
		time.Sleep(8 * time.Second)
		m := masterOf(xs...)
		if m == nil || c.world.now() != 1 {
			t.Fatalf("%d at work after 8 s", c.world.now())
		}
		i := 0
		for xs[i] != m {
			i++
		}
		m.crash()
		time.Sleep(6500 * time.Millisecond)
		second := masterOf(xs...)
		if second == nil || second == m {
			t.Fatal("nobody took over within 6.5 s")
		}
		if second.job.epoch < 2 {
			t.Errorf("epoch %d after the first take-over", second.job.epoch)
		}
		xs[i] = c.run(i, disks[i])
		time.Sleep(10 * time.Second)
		if !second.working() || c.world.now() != 1 {
			t.Error("a return changed the master")
		}
		if err := second.m.HandOver(xs[i].self, "test"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		if !xs[i].working() || second.working() {
			t.Error("the hand-over took more than 100 ms")
		}
		for _, x := range xs {
			x.stop()
		}
		if c.world.most != 1 {
			t.Errorf("%d at work at once", c.world.most)
		}
	})
}

func TestSendsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		a := c.run(0, &disk{})
		time.Sleep(8 * time.Second)
		if !a.working() {
			t.Fatal("an instance alone does not work")
		}
		until := a.m.Guard().Until()
		c.w.set(func() { a.end.broken = true })
		time.Sleep(2 * time.Second)
		a.job.mu.Lock()
		if a.job.until > until {
			t.Errorf("a guard was told that rests on a packet that did not leave, %v further", a.job.until-until)
		}
		a.job.mu.Unlock()
		time.Sleep(3 * time.Second)
		if a.m.Guard().Open() || a.working() {
			t.Error("a master whose packets do not leave works on")
		}
		time.Sleep(20 * time.Second)
		if a.working() {
			t.Error("an instance that cannot send became master")
		}
		c.w.set(func() { a.end.broken = false })
		time.Sleep(20 * time.Second)
		if !a.working() {
			t.Error("it does not come back")
		}
		a.stop()
	})
}

func TestDiskFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		a := c.run(0, &disk{err: errors.New("read-only file system")})
		time.Sleep(8 * time.Second)
		if !a.working() {
			t.Error("without a quorum a broken disk must not keep an instance from working")
		}
		if a.saw(election.EventSaveFailed) == 0 {
			t.Error("nobody is told")
		}
		a.stop()

		c = newCluster(t, 2)
		c.edit = func(cfg *failover.Config) { cfg.Election.Quorum = 2 }
		x := c.run(0, &disk{err: errors.New("read-only file system")})
		y := c.run(1, &disk{})
		time.Sleep(time.Minute)
		if x.working() {
			t.Error("a voter that cannot store became master")
		}
		x.stop()
		y.stop()
	})
}

// TestSlowDisk: a disk that takes seconds delays no heartbeat of a master.
func TestSlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		a, b := c.run(0, &disk{slow: 3 * time.Second}), c.run(1, &disk{slow: 3 * time.Second})
		time.Sleep(5 * time.Minute)
		if c.world.now() != 1 || a.job.opened+b.job.opened != 1 {
			t.Errorf("%d at work, opened %d times", c.world.now(), a.job.opened+b.job.opened)
		}
		a.stop()
		b.stop()
	})
}

// What was asked for last is stored before Run returns, also if the disk is still
// busy with what was asked for before.
func TestStopStoresTheLastState(t *testing.T) {
	for range 20 { // it was a matter of luck once
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			d := &disk{slow: time.Second}
			x := c.run(0, d)
			for _, in := range []election.Input{election.Resume{}, election.Drain{}} {
				if err := x.m.Tell(in); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			x.stop()
			if !d.load().Drained {
				t.Fatal("drained, stopped, and forgotten")
			}
		})
	}
}

// A disk that hangs does not hold up an end at once, also if that is asked for only after
// an orderly end has begun. An orderly end waits for it, but not for ever.
func TestHungDiskAtTheEnd(t *testing.T) {
	for _, stopped := range []time.Duration{0, time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			x := newCluster(t, 1).run(0, &disk{slow: time.Hour})
			time.Sleep(time.Minute)
			if stopped > 0 {
				x.cancel()
				time.Sleep(stopped)
			}
			select {
			case <-x.m.Done():
			default:
				if stopped == time.Minute {
					t.Error("an orderly end still waits for the disk after a minute")
				}
			}
			before := time.Now()
			if x.crash(); time.Since(before) > 0 {
				t.Errorf("stopped for %v: it ends after %v", stopped, time.Since(before))
			}
			time.Sleep(3 * time.Hour) // until the disk is done
		})
	}
}

// A disk that was full for a while holds the state soon after it is not.
func TestFailedSaveIsRepeated(t *testing.T) {
	for _, quorum := range []uint8{0, 1} {
		dir := t.TempDir()
		store, _, err := failover.OpenStore(dir, 0)
		if err != nil {
			t.Fatal(err)
		}
		blocks := []string{filepath.Join(dir, "state.0"), filepath.Join(dir, "state.1")} // no file can take a folder's place
		for _, block := range blocks {
			if err := os.Mkdir(block, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.edit = func(cfg *failover.Config) { cfg.Saver, cfg.Election.Quorum = store, quorum }
			x := c.run(0, &disk{})
			if err := x.m.Tell(election.Drain{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Second)
			for _, block := range blocks {
				if err := os.Remove(block); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(2 * time.Second)
			x.crash() // a stop would store it anyway
		})
		_ = store.Close()
		store, saved, err := failover.OpenStore(dir, 0)
		if err != nil || !saved.Drained {
			t.Errorf("quorum %d: saved %+v, %v; want it drained", quorum, saved, err)
		}
		if err == nil {
			_ = store.Close()
		}
	}
}

// TestStopAtEachPoint cancels three instances after every length of time up to
// a settled cluster: each must end, with its work.
func TestStopAtEachPoint(t *testing.T) {
	for ms := range 80 {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, uint64(ms))
			xs := []*instance{c.run(0, &disk{}), c.run(1, &disk{}), c.run(2, &disk{})}
			time.Sleep(time.Duration(ms) * 97 * time.Millisecond)
			for _, x := range xs {
				x.stop()
			}
			if c.world.now() != 0 || c.world.most > 1 {
				t.Errorf("stopped after %d·97 ms: %d still work, %d at most", ms, c.world.now(), c.world.most)
			}
		})
	}
}

// TestRandom is real goroutines and timers under loss, crashes, cuts and
// orders: with a quorum never two at work.
func TestRandom(t *testing.T) {
	runs := max(1, int(*hours*60/10))
	for seed := range runs {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(uint64(seed), 99))
			c := newCluster(t, uint64(seed))
			c.edit = func(cfg *failover.Config) { cfg.Election.Quorum = 2 }
			c.w.loss = 0.05
			disks := []*disk{{}, {}, {}}
			xs := make([]*instance, 3)
			for i := range xs {
				xs[i] = c.run(i, disks[i])
			}
			for range 60 {
				time.Sleep(time.Duration(r.Int64N(int64(15 * time.Second))))
				i := r.IntN(3)
				switch r.IntN(5) {
				case 0:
					xs[i].crash()
					xs[i] = c.run(i, disks[i])
				case 1:
					c.w.set(func() { xs[i].end.cut = !xs[i].end.cut })
				case 2:
					if m := masterOf(xs...); m != nil {
						_ = m.m.HandOver(heartbeat.InstanceID{}, "test")
					}
				case 3:
					xs[i].stop()
					xs[i] = c.run(i, disks[i])
				case 4:
					_ = xs[i].m.Tell(election.Drain{})
					time.Sleep(time.Duration(r.Int64N(int64(3 * time.Second))))
					_ = xs[i].m.Tell(election.Resume{})
				}
			}
			c.w.set(func() {
				c.w.loss = 0
				for _, x := range xs {
					x.end.cut = false
				}
			})
			time.Sleep(12 * time.Second)
			if c.world.now() != 1 {
				t.Errorf("seed %d: %d at work in a calm time", seed, c.world.now())
			}
			if c.world.most != 1 {
				t.Errorf("seed %d: %d at work at once", seed, c.world.most)
			}
			for _, x := range xs {
				x.stop()
			}
		})
	}
	t.Logf("%d runs of about ten virtual minutes", runs)
}

func TestCallsAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		a := c.run(0, &disk{})
		a.stop()
		if _, err := a.m.View(); !errors.Is(err, failover.ErrStopped) {
			t.Errorf("View after the end: %v", err)
		}
		if err := a.m.Tell(election.Resume{}); !errors.Is(err, failover.ErrStopped) {
			t.Errorf("Tell after the end: %v", err)
		}
	})
}
