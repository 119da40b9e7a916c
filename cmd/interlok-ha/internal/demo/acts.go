package demo

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// scene records one act (one experiment of the demo) for the report. Its times are CLOCK_BOOTTIME.
type scene struct {
	Row
	first, last int           // numbers of the first and last message created during the act
	from, to    time.Duration // when the act began and ended
	reigns      int           // expected value of play.reigns, including the promotion that the act causes
	stalls      int           // value of play.stalls when the act began
}

// acts runs the demo's experiments in order, and stops at the first that fails.
func (p *play) acts(ctx context.Context) error {
	for n, act := range []struct {
		title, done string
		play        func(context.Context, *scene) error
		possible    bool // on this system
	}{
		{"Start a, b and c", "start", p.begin, true},
		{"Kill the master with " + killedWith + ", and start it again", "kill the master", p.kill, true},
		{"Freeze the master with SIGSTOP, and wake it later", "freeze it, wake it", p.freeze, canFreeze},
		{"Cut the master off from the others, and reconnect it", "cut it off, heal", p.cut, true},
		{"Hand over on purpose", "hand over on purpose", p.handOver, true},
	} {
		p.heading(n, act.title)
		if !act.possible {
			p.leaveOut(fmt.Sprintf("Act %d (%s) is left out: this system has no signal for it.", n, act.done))
			continue
		}
		made, _ := p.world.source.Count()
		s := &scene{Row: Row{Done: fmt.Sprintf("%d %s", n, act.done)}, first: made + 1, from: boottime.Now(), stalls: p.stallsNow()}
		p.scenes = append(p.scenes, s)
		err := act.play(ctx, s)
		if err == nil {
			err = p.settle(ctx, s)
		}
		s.last, _ = p.world.source.Count()
		s.to = boottime.Now()
		if err != nil {
			return fmt.Errorf("act %d: %w", n, err)
		}
	}
	return nil
}

func (p *play) begin(ctx context.Context, s *scene) error {
	p.strike("the start")
	s.Before = "-"
	for _, name := range names {
		if err := p.cast[name].start(p.cfg.Environ); err != nil {
			return err
		}
	}
	if err := p.await(ctx, "a first master", func() bool { return p.reigns > 0 && p.world.current() != nil }); err != nil {
		return err
	}
	p.recordMaster(s)
	return nil
}

func (p *play) kill(ctx context.Context, s *scene) error {
	if !hasKeeper {
		p.leaveOut("This system has no keeper, the process that reports a crash at once on Linux.\n" +
			"So the others notice the kill only when the master's heartbeats are missing.")
	}
	if err := p.await(ctx, "the workflow's slow step", func() bool { return p.refund.credited != "" }); err != nil {
		return err
	}
	defer p.world.holdShipment()()
	if err := p.await(ctx, "a shipment", func() bool { return p.world.held != nil }); err != nil {
		return err
	}
	m, k := p.master(s)
	p.strike("the kill")
	p.change(func() {
		held := p.world.held
		p.note(m.name, plain, "has charged order %s, and ships it with the key %.8s…", held.ID, held.Key)
		p.note(m.name, harm, "killed with %s, in the middle of its work", killedWith)
	})
	m.kill()
	if err := p.successor(ctx, s); err != nil {
		return err
	}
	if err := p.stopped(ctx, k); err != nil {
		return err
	}
	if err := p.await(ctx, "the end of the workflow", func() bool { return p.refund.results != nil }); err != nil {
		return err
	}
	if err := p.restart(m); err != nil {
		return err
	}
	return p.becomesSlave(ctx, m)
}

func (p *play) freeze(ctx context.Context, s *scene) error {
	m, k := p.master(s)
	p.strike("the freeze")
	p.change(func() {
		m.frozen = true
		p.note(m.name, harm, "frozen with SIGSTOP, in the middle of its work")
	})
	if err := m.signal(freeze); err != nil {
		return err
	}
	if err := p.successor(ctx, s); err != nil {
		return err
	}
	if err := p.writeStale(s, k); err != nil {
		return err
	}
	before := p.masterPackets(m.name)
	if err := p.wake(ctx, m); err != nil {
		return err
	}
	if err := p.becomesSlave(ctx, m); err != nil {
		return err
	}
	if err := p.stopped(ctx, k); err != nil {
		return err
	}
	if err := p.settle(ctx, s); err != nil {
		return err
	}
	if n := p.masterPackets(m.name) - before; n > 0 {
		return fmt.Errorf("the old master %s still sent heartbeats as master after it was unfrozen; its peers received %d of them", m.name, n)
	}
	p.change(func() { p.note(m.name, plain, "has sent nothing as master since it woke, the others report") })
	return nil
}

// wake wakes a frozen master, and waits until its work has stopped. On a busy machine that can take longer than a
// fifth of the demo's short lease. The instance then ends its process, and wake starts it again as systemd would.
func (p *play) wake(ctx context.Context, m *instance) error {
	p.change(func() {
		m.woken = true
		p.note(m.name, plain, "woken with SIGCONT")
	})
	if err := m.signal(thaw); err != nil {
		return err
	}
	var ended bool
	err := p.await(ctx, m.name+" to stop its work", func() bool {
		ended = !m.up
		return ended || m.view.State == admin.StateSlave
	})
	p.change(func() { m.woken = false })
	if err != nil || !ended {
		return err
	}
	return p.restart(m)
}

// restart starts an instance whose process has ended.
func (p *play) restart(i *instance) error {
	if err := i.start(p.cfg.Environ); err != nil {
		return err
	}
	p.change(func() { p.detail(i.name, "started again") })
	return nil
}

func (p *play) cut(ctx context.Context, s *scene) error {
	m, k := p.master(s)
	others := p.others(m.name)
	p.strike("the cut")
	p.change(func() {
		// The demo runs without a quorum, so during the split two masters may work at the same time.
		p.torn = true
		p.note(m.name, harm, "cut off: it and the others now drop each other's packets")
	})
	if err := p.drop(ctx, m, others); err != nil {
		return err
	}
	// The old master must step down on its own, while it is still cut off from the new master.
	if err := p.await(ctx, m.name+" to step down by itself", func() bool { return m.view.Type != "" && m.view.Role == admin.RoleSlave }); err != nil {
		return err
	}
	if err := p.successor(ctx, s); err != nil {
		return err
	}
	if err := p.stopped(ctx, k); err != nil {
		return err
	}
	p.change(func() {
		p.torn = false
		p.detail(m.name, "reconnected: no packets are dropped any more")
	})
	if err := p.drop(ctx, m, nil); err != nil {
		return err
	}
	return p.becomesSlave(ctx, m)
}

func (p *play) handOver(ctx context.Context, s *scene) error {
	for try := 1; ; try++ {
		m, k := p.master(s)
		to := p.others(m.name)[0]
		p.strike("the request")
		p.change(func() { p.note(m.name, harm, "is asked to hand over to %s", to) })

		got, err := m.client.HandOver(ctx, to, limit)
		switch {
		case err == nil && got != to:
			return fmt.Errorf("the hand-over was meant for %s, but %s became master", to, got)
		case err == nil:
			if err := p.successor(ctx, s); err != nil {
				return err
			}
			if err := p.stopped(ctx, k); err != nil {
				return err
			}
			return p.becomesSlave(ctx, m)
		case (admin.KindOf(err) != admin.KindIneligible && admin.KindOf(err) != admin.KindRefused) || try == tries:
			return err
		}

		// On a busy machine the master may refuse the hand-over, because the successor has just stalled or
		// answers too late. Try again.
		p.change(func() { p.note(m.name, plain, "refuses: %v; it is asked again", err) })
		if err := p.settle(ctx, s); err != nil {
			return err
		}
	}
}

// master returns the current master and the demo application that runs on it. It records the master's name
// and epoch in s as the starting state of the experiment.
func (p *play) master(s *scene) (*instance, *work) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.Before = p.lastPromotion.name
	s.EpochBefore = p.lastPromotion.epoch
	s.reigns = p.reigns
	return p.cast[p.lastPromotion.name], p.world.current()
}

func (p *play) others(name string) (list []string) {
	for _, n := range names {
		if n != name {
			list = append(list, n)
		}
	}
	return list
}

// strike records the start of a disruption, from which the failover time is measured. The name appears in the
// output, as in "1.20 s after the kill".
func (p *play) strike(name string) {
	p.change(func() { p.outage = outage{at: boottime.Now(), name: name} })
}

// stopped waits until the given order processor has ended.
func (p *play) stopped(ctx context.Context, old *work) error {
	return p.await(ctx, "the end of the order processor of "+old.Instance, func() bool { return old.ended > 0 })
}

// successor waits until a new master has written its first result and finished the old master's messages. It
// records the measured times in the scene.
func (p *play) successor(ctx context.Context, s *scene) error {
	var k *work
	if err := p.await(ctx, "a new master", func() bool {
		k = p.world.current()
		return p.lastPromotion.name != s.Before && k != nil && k.Instance == p.lastPromotion.name
	}); err != nil {
		return err
	}
	var last, first time.Duration
	if err := p.await(ctx, "the first write of "+k.Instance, func() (ok bool) {
		last, first, ok = p.world.sink.Around(k.Token)
		return ok
	}); err != nil {
		return err
	}
	if err := p.await(ctx, "all that was in flight to be settled", func() bool {
		n := len(p.handOvers)
		return n > 0 && p.handOvers[n-1].to == k && p.handOvers[n-1].complete()
	}); err != nil {
		return err
	}
	s.NoWriteMs = (first - last).Milliseconds()
	s.Redone = len(k.open)
	p.recordMaster(s)
	return nil
}

// recordMaster stores the new master and the failover time in s.
func (p *play) recordMaster(s *scene) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.After = p.lastPromotion.name
	s.EpochAfter = p.lastPromotion.epoch
	s.reigns = p.reigns
	s.NoMasterMs = (p.lastPromotion.at - p.outage.at).Milliseconds()
}

// becomesSlave waits until the instance i is a slave of the current master.
func (p *play) becomesSlave(ctx context.Context, i *instance) error {
	if err := p.await(ctx, i.name+" to become a slave", func() bool {
		return i.view.State == admin.StateSlave && i.view.Master == p.lastPromotion.name
	}); err != nil {
		return err
	}
	p.change(func() { p.detail(i.name, "is a slave, and follows %s", p.lastPromotion.name) })
	return nil
}

// settle waits until all instances agree on the master and messages are flowing again. It fails if the master
// changes unexpectedly in the meantime.
func (p *play) settle(ctx context.Context, s *scene) error {
	for {
		if err := p.await(ctx, "all to follow one master", func() bool {
			for _, i := range p.cast {
				if i.view.Master != p.lastPromotion.name || (i.view.Role == admin.RoleMaster) != (i.name == p.lastPromotion.name) {
					return false
				}
			}
			return true
		}); err != nil {
			return err
		}
		made, _ := p.world.source.Count()
		if err := p.await(ctx, "messages to flow", func() bool { return p.world.sink.UpTo() >= made+calm }); err != nil {
			return err
		}
		if again, err := p.masterChanged(s); !again {
			return err
		}
	}
}

// masterChanged checks for a change of master that the scene has not recorded. If an instance has stalled on
// a busy machine, the change is tolerated: masterChanged records it and returns true. Any other change is an
// error.
func (p *play) masterChanged(s *scene) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reigns == s.reigns {
		return false, nil
	}
	if p.stalls == s.stalls {
		return false, fmt.Errorf("unexpected change of master: %s is now master, in epoch %d", p.lastPromotion.name, p.lastPromotion.epoch)
	}
	p.note("", plain, "this machine was too busy to run them all, so %s is master now", p.lastPromotion.name)
	s.After = p.lastPromotion.name
	s.EpochAfter = p.lastPromotion.epoch
	s.reigns = p.reigns
	s.stalls = p.stalls
	return true, nil
}

func (p *play) stallsNow() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stalls
}

// drop simulates a network split: m and the instances in others drop each other's packets. An empty list ends
// the split. drop returns once every instance has applied the change.
func (p *play) drop(ctx context.Context, m *instance, others []string) error {
	want := map[string][]string{m.name: others}
	for _, name := range p.others(m.name) {
		if len(others) > 0 {
			want[name] = []string{m.name}
		}
	}
	for _, name := range names {
		if err := p.cast[name].drop(want[name]...); err != nil {
			return err
		}
	}
	return p.await(ctx, "all to obey", func() bool {
		for _, name := range names {
			if p.cast[name].drops != strings.Join(want[name], ",") {
				return false
			}
		}
		return true
	})
}

// masterPackets returns how many packets the named instance has sent as master, as counted by their
// receivers.
func (p *play) masterPackets(name string) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, i := range p.cast {
		n += i.reigns[name]
	}
	return n
}

// writeStale imitates a late write of the old master: it sends a new message to the sink with the old
// master's fencing token. It returns an error unless the sink rejects the write.
func (p *play) writeStale(s *scene, old *work) error {
	c, err := shop.Dial(p.world.path, p.world.path)
	if err != nil {
		return fmt.Errorf("cannot connect to the demo's order source and sink: %w", err)
	}
	defer func() { _ = c.Close() }()
	made, _ := p.world.source.Count()
	late := shop.Write{ID: strconv.Itoa(made + calm), Effect: shop.Ship, Key: "late", Token: old.Token}
	v, err := c.Write(context.Background(), late)
	if err != nil && !errors.Is(err, shop.ErrStale) {
		return fmt.Errorf("cannot test whether the sink rejects an outdated fencing token: %w", err)
	}
	s.replayed++
	if v != shop.Stale {
		return fmt.Errorf("the sink did not reject a write with the outdated fencing token of %s", old.Instance)
	}
	p.change(func() {
		p.note("", plain, "the demo ships with the fencing token of %s, and the sink refuses", old.Instance)
	})
	return nil
}
