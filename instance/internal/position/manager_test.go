package position_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/ping33"
	"github.com/interlok-ha/interlok-ha/instance/internal/position"
	"github.com/interlok-ha/interlok-ha/test/failovertest"
)

var _ failover.Machine = (*position.Machine)(nil)

// newLine is a cluster of the 3.3 design: pings of 70 bytes on the wire.
func newLine(t *testing.T) *failovertest.Cluster {
	t.Helper()
	c := failovertest.NewCluster(t, 1)
	codec, err := ping33.NewCodec("host", 0)
	if err != nil {
		t.Fatal(err)
	}
	c.Wire.Codec = codec
	c.Edit = func(cfg *failover.Config) {
		saved, self := cfg.Saved, ping33.Instance(cfg.Election.Self, false)
		cfg.Election.Self = self
		cfg.NewMachine = func(now time.Duration) (failover.Machine, error) {
			return position.New(position.Config{
				Self: self, Name: "host:0", Interval: time.Second, Timeout: 5 * time.Second, Candidate: true,
			}, saved, now)
		}
	}
	return c
}

func positionOf(t *testing.T, x *failovertest.Instance) int {
	t.Helper()
	v, err := x.Manager.View()
	if err != nil {
		t.Fatal(err)
	}
	return v.Position
}

// TestPositions: the manager drives the machine of the 3.3 design as the other.
func TestPositions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLine(t)
		a := c.Run(1, &failovertest.Disk{})
		b := c.Run(2, &failovertest.Disk{})
		d := c.Run(3, &failovertest.Disk{})
		time.Sleep(10 * time.Second)
		if failovertest.MasterOf(a, b, d) != a || c.World.Most != 1 {
			t.Fatal("no single master, or not the one with the lowest id")
		}
		if positionOf(t, b) != 1 || positionOf(t, d) != 2 {
			t.Errorf("they stand at %d and %d", positionOf(t, b), positionOf(t, d))
		}
		if err := a.Manager.HandOver(d.Self, "test"); err == nil {
			t.Error("position 2 is promoted")
		}

		crashed := time.Now()
		a.Crash()
		for !b.Working() {
			time.Sleep(10 * time.Millisecond)
		}
		if took := time.Since(crashed); took > 6*time.Second {
			t.Errorf("position 1 took over after %v", took)
		}
		time.Sleep(3 * time.Second)
		if positionOf(t, d) != 1 {
			t.Errorf("the other stands at %d", positionOf(t, d))
		}

		if err := b.Manager.HandOver(d.Self, "test"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(200 * time.Millisecond)
		if !d.Working() || b.Working() || len(b.Job.Stops) != 1 || !b.Job.Stops[0] {
			t.Error("the hand-over did not end at the heir")
		}

		// Drained, it stays out, across a restart too.
		state := d.Disk
		if err := d.Manager.Tell(election.Drain{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second) // b has to be heard at its new place first
		d.Stop()
		if !b.Working() || !state.Load().Drained {
			t.Error("drain: working", b.Working(), "saved", state.Load())
		}
		d = c.Run(3, state)
		time.Sleep(20 * time.Second)
		if v, err := d.Manager.View(); err != nil || !v.Drained || v.Position != 0 {
			t.Error("it is not drained after the restart", v, err)
		}

		// Whose pings do not leave ends its work within the guard.
		c.Wire.Set(func() { b.End.Broken = true })
		time.Sleep(5 * time.Second)
		if b.Working() || b.Manager.Guard().Open() {
			t.Error("it works on while its pings do not leave")
		}
		if c.World.Most != 1 {
			t.Error("two worked at the same time")
		}
		b.Stop()
		d.Stop()
	})
}

// A ping of the master that has arrived counts before the end of its timeout,
// whatever else the manager hears of first: a new record of the cache, say, or
// news of a stream.
func TestWaitingPingCounts(t *testing.T) {
	for _, records := range []uint64{0, 1} { // that come meanwhile
		for range 20 { // the order is a matter of luck
			synctest.Test(t, func(t *testing.T) {
				c := newLine(t)
				a := c.Run(1, &failovertest.Disk{})
				var last atomic.Uint64             // record of the cache
				var late atomic.Pointer[time.Time] // until when the next ping keeps b busy
				edit := c.Edit
				c.Edit = func(cfg *failover.Config) {
					edit(cfg)
					cfg.LogAt = func() election.LogAt { return election.LogAt{Log: heartbeat.LogPos{N: last.Load()}} }
					send := func(to failover.Sender, p *heartbeat.Packet) error {
						err := to.Send(p)
						if until := late.Swap(nil); until != nil {
							time.Sleep(time.Until(*until))
						}
						return err
					}
					cfg.Sender = failovertest.BusySender{Sender: cfg.Sender, OnSend: send}
				}
				b := c.Run(2, &failovertest.Disk{})
				time.Sleep(10500 * time.Millisecond)
				v, err := b.Manager.View()
				if err != nil || !a.Working() || v.Position != 1 {
					t.Fatalf("%v; a works: %v; b stands at %d", err, a.Working(), v.Position)
				}
				timeout := time.Now().Add(5*time.Second - v.FollowAge)
				c.Wire.Set(func() { a.End.Cut = true })
				time.Sleep(time.Until(timeout) - 1100*time.Millisecond)
				after := timeout.Add(5 * time.Millisecond)
				late.Store(&after)
				time.Sleep(600 * time.Millisecond)
				c.Wire.Set(func() { a.End.Cut = false })
				last.Add(records)
				go func() { _ = b.Manager.Tell(election.Stream{Peer: a.Self, Open: true}) }()
				time.Sleep(3 * time.Second)
				if b.Saw(election.EventPromoting) > 0 {
					t.Errorf("%d records: promoted beside a master whose ping had arrived", records)
				}
				b.Stop()
				a.Stop()
			})
		}
	}
}
