package failover_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/testdata/ping33"
	"github.com/interlok-ha/interlok-ha/instance/testdata/position"
)

var _ failover.Machine = (*position.Machine)(nil)

// newLine is a cluster of the 3.3 design: pings of 70 bytes on the wire.
func newLine(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 1)
	codec, err := ping33.NewCodec("host", 0)
	if err != nil {
		t.Fatal(err)
	}
	c.w.codec = codec
	c.edit = func(cfg *failover.Config) {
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

func (x *instance) position(t *testing.T) int {
	t.Helper()
	v, err := x.m.View()
	if err != nil {
		t.Fatal(err)
	}
	return v.Position
}

// TestPositions: the manager drives the machine of the 3.3 design as the other.
func TestPositions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLine(t)
		a, b, d := c.run(1, &disk{}), c.run(2, &disk{}), c.run(3, &disk{})
		time.Sleep(10 * time.Second)
		if masterOf(a, b, d) != a || c.world.most != 1 {
			t.Fatal("no single master, or not the one with the lowest id")
		}
		if b.position(t) != 1 || d.position(t) != 2 {
			t.Errorf("they stand at %d and %d", b.position(t), d.position(t))
		}
		if err := a.m.HandOver(d.self, "test"); err == nil {
			t.Error("position 2 is promoted")
		}

		crashed := time.Now()
		a.crash()
		for !b.working() {
			time.Sleep(10 * time.Millisecond)
		}
		if took := time.Since(crashed); took > 6*time.Second {
			t.Errorf("position 1 took over after %v", took)
		}
		time.Sleep(3 * time.Second)
		if d.position(t) != 1 {
			t.Errorf("the other stands at %d", d.position(t))
		}

		if err := b.m.HandOver(d.self, "test"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(200 * time.Millisecond)
		if !d.working() || b.working() || len(b.job.stops) != 1 || !b.job.stops[0] {
			t.Error("the hand-over did not end at the heir")
		}

		// Drained, it stays out, across a restart too.
		state := d.disk
		if err := d.m.Tell(election.Drain{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second) // b has to be heard at its new place first
		d.stop()
		if !b.working() || !state.load().Drained {
			t.Error("drain: working", b.working(), "saved", state.load())
		}
		d = c.run(3, state)
		time.Sleep(20 * time.Second)
		if v, err := d.m.View(); err != nil || !v.Drained || v.Position != 0 {
			t.Error("it is not drained after the restart", v, err)
		}

		// Whose pings do not leave ends its work within the guard.
		c.w.set(func() { b.end.broken = true })
		time.Sleep(5 * time.Second)
		if b.working() || b.m.Guard().Open() {
			t.Error("it works on while its pings do not leave")
		}
		if c.world.most != 1 {
			t.Error("two worked at the same time")
		}
		b.stop()
		d.stop()
	})
}

// busy is a Sender that a test can hold up.
type busy struct {
	failover.Sender
	send func(to failover.Sender, p *heartbeat.Packet) error
}

func (s busy) Send(p *heartbeat.Packet) error { return s.send(s.Sender, p) }

// A ping of the master that has arrived counts before the end of its timeout,
// whatever else the manager hears of first: a new record of the cache, say, or
// news of a stream.
func TestWaitingPingCounts(t *testing.T) {
	for _, records := range []uint64{0, 1} { // that come meanwhile
		for range 20 { // the order is a matter of luck
			synctest.Test(t, func(t *testing.T) {
				c := newLine(t)
				a := c.run(1, &disk{})
				var last atomic.Uint64             // record of the cache
				var late atomic.Pointer[time.Time] // until when the next ping keeps b busy
				edit := c.edit
				c.edit = func(cfg *failover.Config) {
					edit(cfg)
					cfg.LogAt = func() election.LogAt { return election.LogAt{Log: heartbeat.LogPos{N: last.Load()}} }
					cfg.Sender = busy{cfg.Sender, func(to failover.Sender, p *heartbeat.Packet) error {
						err := to.Send(p)
						if until := late.Swap(nil); until != nil {
							time.Sleep(time.Until(*until))
						}
						return err
					}}
				}
				b := c.run(2, &disk{})
				time.Sleep(10500 * time.Millisecond)
				v, err := b.m.View()
				if err != nil || !a.working() || v.Position != 1 {
					t.Fatalf("%v; a works: %v; b stands at %d", err, a.working(), v.Position)
				}
				timeout := time.Now().Add(5*time.Second - v.FollowAge)
				c.w.set(func() { a.end.cut = true })
				time.Sleep(time.Until(timeout) - 1100*time.Millisecond)
				after := timeout.Add(5 * time.Millisecond)
				late.Store(&after)
				time.Sleep(600 * time.Millisecond)
				c.w.set(func() { a.end.cut = false })
				last.Add(records)
				go func() { _ = b.m.Tell(election.Stream{Peer: a.self, Open: true}) }()
				time.Sleep(3 * time.Second)
				if b.saw(election.EventPromoting) > 0 {
					t.Errorf("%d records: promoted beside a master whose ping had arrived", records)
				}
				b.stop()
				a.stop()
			})
		}
	}
}

// Nor is a claim won while the master's objection waits.
func TestWaitingObjectionCounts(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			a, log, claims := c.run(1, &disk{}), election.LogAt{}, 0
			time.Sleep(8 * time.Second)
			c.edit = func(cfg *failover.Config) {
				cfg.LogAt = func() election.LogAt { log.Log.N++; return log }
				cfg.Sender = busy{cfg.Sender, func(to failover.Sender, p *heartbeat.Packet) error {
					if p.Kind != heartbeat.KindClaim {
						return to.Send(p)
					}
					claims++
					c.w.set(func() { a.end.cut = false })
					err := to.Send(p)
					time.Sleep(950 * time.Millisecond) // until the claim's window is over
					return err
				}}
			}
			b := c.run(2, &disk{})
			time.Sleep(8 * time.Second)
			c.w.set(func() { a.end.cut = true })
			time.Sleep(20 * time.Second)
			works := a.working()
			b.stop()
			a.stop()
			if won := b.saw(election.EventBarrier); claims == 0 || won > 0 || !works {
				t.Errorf("%d claims, %d won against a master that objected in time", claims, won)
			}
		})
	}
}
