package election_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func init() { maps.Copy(rows, copyRows) }

// copying tells a machine that its copy of the cache is not whole.
func (n *node) copying(yes bool) { n.step(election.LogAt{Log: pos(6, 5), Copying: yes}) }

// copyRows are the rows about copies of the cache that are not whole.
var copyRows = map[string]func(*testing.T){
	"T84": func(t *testing.T) {
		for name, c := range map[string]struct {
			peer func(*fake)
			most time.Duration
		}{
			"a whole copy":            {func(f *fake) { f.p.Log = pos(7, 5) }, 3 * down},
			"nobody has a whole copy": {func(f *fake) { f.p.Log, f.p.Flags = pos(7, 5), f.p.Flags|heartbeat.FlagCopying }, 0},
			"an empty copy":           {func(*fake) {}, 0}, // earlier versions do not tell more
			"it may not be master":    {func(f *fake) { f.p.Log, f.p.Flags = pos(7, 5), heartbeat.FlagVoter }, 0},
		} {
			w, n, m := following(t)
			n.copying(true)
			c.peer(w.slave(low))
			w.run(2 * delay)
			m.send(heartbeat.KindHeartbeat)
			if took := n.until(claiming, 5*down); took < c.most || c.most == 0 && took > down+delay {
				t.Errorf("%s: claims after %v", name, took)
			}
		}
	},
}

// The successor of a planned change must be ready: the work goes on until then,
// for as long as is allowed.
func TestHandoverWaitsForSuccessor(t *testing.T) {
	for name, flag := range map[string]heartbeat.Flags{"copying": heartbeat.FlagCopying, "embargo": heartbeat.FlagEmbargo} {
		for _, order := range []election.Input{election.Stop{}, election.Drain{}, election.Handover{To: id(low)}} {
			w, n, a, b := reigning(t, func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
			b.live = false
			w.run(2 * down)
			a.p.Flags |= flag
			a.send(heartbeat.KindHeartbeat)
			n.step(order)
			for range 2 * retries {
				a.send(heartbeat.KindReady) // as earlier versions do
				w.run(delay)
				n.is(master)
			}
			a.p.Flags &^= flag
			a.send(heartbeat.KindHeartbeat)
			w.run(n.m.Timers().Prepared)
			a.send(heartbeat.KindReady)
			if n.state() == master {
				t.Errorf("%s, %T: %s is ready, and not taken", name, order, a.p.Name)
			}
		}
		// In vain: one that must go goes, and one whose work fails goes at once.
		w, n, a, b := reigning(t, func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
		a.p.Flags, b.p.Flags = a.p.Flags|flag, b.p.Flags|flag
		w.run(2 * delay)
		n.step(election.Drain{})
		if took := n.until(slave, 5*down); took < 4*down {
			t.Errorf("%s: drained after %v, want to wait %v", name, took, 4*down)
		}
		w, n, a, b = reigning(t, func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
		a.p.Flags, b.p.Flags = a.p.Flags|flag, b.p.Flags|flag
		w.run(2 * delay)
		n.step(election.Health{})
		if took := n.until(slave, 5*down); took > delay {
			t.Errorf("%s: a master whose work fails goes after %v", name, took)
		}
	}
}

// Where all are stopped at once the last master has nobody to vote for it. It waits for no successor, so
// that its work has the rest of the lease to stop.
func TestHandoverWaitsWhileVotesLast(t *testing.T) {
	w, n, a, b := reigning(t, quorum(2), func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
	w.run(2 * delay)
	for _, f := range []*fake{a, b} {
		f.send(heartbeat.KindLeave)
		f.live, f.grants = false, false
	}
	n.holdWork = true
	n.step(election.Stop{})
	n.is(draining)
	w.run(n.m.Timers().Lease / 2)
	n.is(draining)

	// Voters that fall silent may be back at once, so the master waits until a quarter of its lease is left.
	w, n, a, b = reigning(t, quorum(2), func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
	w.run(2 * delay)
	a.send(heartbeat.KindLeave)
	a.live, a.grants, b.live, b.grants = false, false, false, false
	n.holdWork = true
	n.step(election.Stop{})
	n.is(master)
	n.until(draining, down)
	w.run(n.m.Timers().Lease / 8)
	n.is(draining)
}

// Who is asked and is not ready does not agree.
func TestNotReadyDoesNotAgree(t *testing.T) {
	prepare := func(n *node, m *fake) string {
		n.clear()
		m.send(heartbeat.KindPrepare, func(p *heartbeat.Packet) { p.Resigned.Heir = n.cfg.Self })
		return n.kinds()
	}
	_, n, m := following(t)
	n.copying(true)
	if got := prepare(n, m); got != "" {
		t.Errorf("answers %q while its copy is not whole", got)
	}
	n.copying(false)
	if got := prepare(n, m); got != "ready" {
		t.Errorf("answers %q, want ready", got)
	}
	_, n, m = following(t, quorum(2), saved(election.State{Promise: 4 * down}))
	if got := prepare(n, m); strings.Contains(got, "ready") {
		t.Errorf("answers %q in its embargo", got)
	}
}

// A pull that delivers is waited for, however long it takes; a peer that yields
// nothing is not.
func TestPullThatDelivers(t *testing.T) {
	for _, brings := range []bool{true, false} {
		w := newWorld(t)
		n := w.node(me)
		n.holdBarrier = true
		f := w.slave(low)
		f.p.Log, f.p.Flags = pos(7, 100), heartbeat.FlagVoter
		n.until(opening, 3*down)
		for range 5 {
			w.run(down)
			if n.state() == opening {
				n.step(election.BarrierDone{Epoch: n.m.View(w.now).Epoch, Brought: brings})
			}
		}
		if got := n.state() == opening; got != brings {
			t.Errorf("brings something: %v, still opening: %v", brings, got)
		}
	}
}

// Heartbeats to a successor may be lost to the copy that it is being sent. It is
// heard, and heard this master before: that is worth waiting for.
func TestHandoverWaitsForEcho(t *testing.T) {
	w, n, a, b := reigning(t, func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
	b.live = false
	w.run(2 * down)
	a.deaf = true
	w.run(down + delay)
	n.step(election.Stop{})
	w.run(down)
	n.is(master)
	a.deaf = false
	a.send(heartbeat.KindHeartbeat)
	w.run(n.m.Timers().Prepared)
	a.send(heartbeat.KindReady)
	if n.state() == master {
		t.Error("the successor hears this master again, and is not taken")
	}
	if p := n.last(heartbeat.KindResign); p.Resigned.Heir != a.id() {
		t.Errorf("names %v as its successor", p.Resigned.Heir)
	}
}

// All are stopped at once. The last one does not stay, and so begins no work, for
// the copy of the cache, if that is kept on disk.
func TestStopOfAll(t *testing.T) {
	for _, kept := range []bool{true, false} {
		_, n, m := following(t, func(c *election.Config, _ *election.State) { c.Kept, c.HandoverWait = kept, 4*down })
		n.copying(false)
		m.send(heartbeat.KindLeave)
		n.step(election.Stop{})
		if left := countEvents(n, election.EventStopped) > 0; left != kept {
			t.Errorf("kept on disk: %v, left: %v", kept, left)
		}
	}
}
