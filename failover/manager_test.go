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
	"github.com/interlok-ha/interlok-ha/test/failovertest"
	"github.com/interlok-ha/interlok-ha/test/tempdir"
)

var hours = flag.Float64("hours", effort.Count(0.1, 0.5), "virtual hours of the random test of managers")

func TestMain(m *testing.M) {
	removeTempDirs := tempdir.KeepInMemory()
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		removeTempDirs()
		os.Exit(code)
	}))
}

func TestCrashHandOverAndReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := failovertest.NewCluster(t, 1)
		disks := []*failovertest.Disk{{}, {}, {}}
		xs := make([]*failovertest.Instance, 3)
		for i := range xs {
			xs[i] = c.Run(i, disks[i])
		}
		time.Sleep(8 * time.Second)
		m := failovertest.MasterOf(xs...)
		if m == nil || c.World.Now() != 1 {
			t.Fatalf("%d at work after 8 s", c.World.Now())
		}
		i := 0
		for xs[i] != m {
			i++
		}
		m.Crash()
		time.Sleep(6500 * time.Millisecond)
		second := failovertest.MasterOf(xs...)
		if second == nil || second == m {
			t.Fatal("nobody took over within 6.5 s")
		}
		if second.Job.LastEpoch < 2 {
			t.Errorf("epoch %d after the first take-over", second.Job.LastEpoch)
		}
		xs[i] = c.Run(i, disks[i])
		time.Sleep(10 * time.Second)
		if !second.Working() || c.World.Now() != 1 {
			t.Error("a return changed the master")
		}
		if err := second.Manager.HandOver(xs[i].Self, "test"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		if !xs[i].Working() || second.Working() {
			t.Error("the hand-over took more than 100 ms")
		}
		for _, x := range xs {
			x.Stop()
		}
		if c.World.Most != 1 {
			t.Errorf("%d at work at once", c.World.Most)
		}
	})
}

func TestSendsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := failovertest.NewCluster(t, 1)
		a := c.Run(0, &failovertest.Disk{})
		time.Sleep(8 * time.Second)
		if !a.Working() {
			t.Fatal("an instance alone does not work")
		}
		until := a.Manager.Guard().Until()
		c.Wire.Set(func() { a.End.Broken = true })
		time.Sleep(2 * time.Second)
		a.Job.Mu.Lock()
		if a.Job.Until > until {
			t.Errorf("a guard was told that rests on a packet that did not leave, %v further", a.Job.Until-until)
		}
		a.Job.Mu.Unlock()
		time.Sleep(3 * time.Second)
		if a.Manager.Guard().Open() || a.Working() {
			t.Error("a master whose packets do not leave works on")
		}
		time.Sleep(20 * time.Second)
		if a.Working() {
			t.Error("an instance that cannot send became master")
		}
		c.Wire.Set(func() { a.End.Broken = false })
		time.Sleep(20 * time.Second)
		if !a.Working() {
			t.Error("it does not come back")
		}
		a.Stop()
	})
}

func TestDiskFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := failovertest.NewCluster(t, 1)
		a := c.Run(0, &failovertest.Disk{Err: errors.New("read-only file system")})
		time.Sleep(8 * time.Second)
		if !a.Working() {
			t.Error("without a quorum a broken disk must not keep an instance from working")
		}
		if a.Saw(election.EventSaveFailed) == 0 {
			t.Error("nobody is told")
		}
		a.Stop()

		c = failovertest.NewCluster(t, 2)
		c.Edit = func(cfg *failover.Config) { cfg.Election.Quorum = 2 }
		x := c.Run(0, &failovertest.Disk{Err: errors.New("read-only file system")})
		y := c.Run(1, &failovertest.Disk{})
		time.Sleep(time.Minute)
		if x.Working() {
			t.Error("a voter that cannot store became master")
		}
		x.Stop()
		y.Stop()
	})
}

// TestSlowDisk: a disk that takes seconds delays no heartbeat of a master.
func TestSlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := failovertest.NewCluster(t, 1)
		a := c.Run(0, &failovertest.Disk{Slow: 3 * time.Second})
		b := c.Run(1, &failovertest.Disk{Slow: 3 * time.Second})
		time.Sleep(5 * time.Minute)
		if c.World.Now() != 1 || a.Job.Opened+b.Job.Opened != 1 {
			t.Errorf("%d at work, opened %d times", c.World.Now(), a.Job.Opened+b.Job.Opened)
		}
		a.Stop()
		b.Stop()
	})
}

// What was asked for last is stored before Run returns, also if the disk is still
// busy with what was asked for before.
func TestStopStoresTheLastState(t *testing.T) {
	for range 20 { // it was a matter of luck once
		synctest.Test(t, func(t *testing.T) {
			c := failovertest.NewCluster(t, 1)
			d := &failovertest.Disk{Slow: time.Second}
			x := c.Run(0, d)
			for _, in := range []election.Input{election.Resume{}, election.Drain{}} {
				if err := x.Manager.Tell(in); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			x.Stop()
			if !d.Load().Drained {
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
			x := failovertest.NewCluster(t, 1).Run(0, &failovertest.Disk{Slow: time.Hour})
			time.Sleep(time.Minute)
			if stopped > 0 {
				x.Cancel()
				time.Sleep(stopped)
			}
			select {
			case <-x.Manager.Done():
			default:
				if stopped == time.Minute {
					t.Error("an orderly end still waits for the disk after a minute")
				}
			}
			before := time.Now()
			if x.Crash(); time.Since(before) > 0 {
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
			c := failovertest.NewCluster(t, 1)
			c.Edit = func(cfg *failover.Config) { cfg.Saver, cfg.Election.Quorum = store, quorum }
			x := c.Run(0, &failovertest.Disk{})
			if err := x.Manager.Tell(election.Drain{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Second)
			for _, block := range blocks {
				if err := os.Remove(block); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(2 * time.Second)
			x.Crash() // a stop would store it anyway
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
			c := failovertest.NewCluster(t, uint64(ms))
			var xs []*failovertest.Instance
			for i := range 3 {
				xs = append(xs, c.Run(i, &failovertest.Disk{}))
			}
			time.Sleep(time.Duration(ms) * 97 * time.Millisecond)
			for _, x := range xs {
				x.Stop()
			}
			if c.World.Now() != 0 || c.World.Most > 1 {
				t.Errorf("stopped after %d·97 ms: %d still work, %d at most", ms, c.World.Now(), c.World.Most)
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
			c := failovertest.NewCluster(t, uint64(seed))
			c.Edit = func(cfg *failover.Config) { cfg.Election.Quorum = 2 }
			c.Wire.Loss = 0.05
			disks := []*failovertest.Disk{{}, {}, {}}
			xs := make([]*failovertest.Instance, 3)
			for i := range xs {
				xs[i] = c.Run(i, disks[i])
			}
			for range 60 {
				time.Sleep(time.Duration(r.Int64N(int64(15 * time.Second))))
				i := r.IntN(3)
				switch r.IntN(5) {
				case 0:
					xs[i].Crash()
					xs[i] = c.Run(i, disks[i])
				case 1:
					c.Wire.Set(func() { xs[i].End.Cut = !xs[i].End.Cut })
				case 2:
					if m := failovertest.MasterOf(xs...); m != nil {
						_ = m.Manager.HandOver(heartbeat.InstanceID{}, "test")
					}
				case 3:
					xs[i].Stop()
					xs[i] = c.Run(i, disks[i])
				case 4:
					_ = xs[i].Manager.Tell(election.Drain{})
					time.Sleep(time.Duration(r.Int64N(int64(3 * time.Second))))
					_ = xs[i].Manager.Tell(election.Resume{})
				}
			}
			c.Wire.Set(func() {
				c.Wire.Loss = 0
				for _, x := range xs {
					x.End.Cut = false
				}
			})
			time.Sleep(12 * time.Second)
			if c.World.Now() != 1 {
				t.Errorf("seed %d: %d at work in a calm time", seed, c.World.Now())
			}
			if c.World.Most != 1 {
				t.Errorf("seed %d: %d at work at once", seed, c.World.Most)
			}
			for _, x := range xs {
				x.Stop()
			}
		})
	}
	t.Logf("%d runs of about ten virtual minutes", runs)
}

func TestCallsAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := failovertest.NewCluster(t, 1)
		a := c.Run(0, &failovertest.Disk{})
		a.Stop()
		if _, err := a.Manager.View(); !errors.Is(err, failover.ErrStopped) {
			t.Errorf("View after the end: %v", err)
		}
		if err := a.Manager.Tell(election.Resume{}); !errors.Is(err, failover.ErrStopped) {
			t.Errorf("Tell after the end: %v", err)
		}
	})
}

// A claim is not won while the master's objection has arrived and waits to be read.
func TestWaitingObjectionCounts(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			c := failovertest.NewCluster(t, 1)
			a, log, claims := c.Run(1, &failovertest.Disk{}), election.LogAt{}, 0
			time.Sleep(8 * time.Second)
			c.Edit = func(cfg *failover.Config) {
				cfg.LogAt = func() election.LogAt { log.Log.N++; return log }
				send := func(to failover.Sender, p *heartbeat.Packet) error {
					if p.Kind != heartbeat.KindClaim {
						return to.Send(p)
					}
					claims++
					c.Wire.Set(func() { a.End.Cut = false })
					err := to.Send(p)
					time.Sleep(950 * time.Millisecond) // until the claim's window is over
					return err
				}
				cfg.Sender = failovertest.BusySender{Sender: cfg.Sender, OnSend: send}
			}
			b := c.Run(2, &failovertest.Disk{})
			time.Sleep(8 * time.Second)
			c.Wire.Set(func() { a.End.Cut = true })
			time.Sleep(20 * time.Second)
			works := a.Working()
			b.Stop()
			a.Stop()
			if won := b.Saw(election.EventBarrier); claims == 0 || won > 0 || !works {
				t.Errorf("%d claims, %d won against a master that objected in time", claims, won)
			}
		})
	}
}
