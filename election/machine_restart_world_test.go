package election_test

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// restart ends the process of n, and returns a new one that starts from the last saved state. The new process may not
// become master, so that no claim of its own changes that state.
func (n *node) restart() *node {
	n.frozen = true
	return n.w.node(n.cfg.Self[0], saved(n.disk), quorum(n.cfg.Quorum), witness,
		func(c *election.Config, _ *election.State) { c.Self[1]++ })
}

// grantsClaim reports whether n votes for a claim of the given epoch. The claim is withdrawn afterwards.
func (n *node) grantsClaim(claimer *fake, epoch uint64) bool {
	n.clear()
	claimer.claims(epoch).send(heartbeat.KindClaim)
	claimer.serves().send(heartbeat.KindWithdraw)
	return countKind(n, heartbeat.KindGrant) > 0
}

func TestVoteBeforeAWithdrawnClaimSurvivesARestart(t *testing.T) {
	w := newWorld(t)
	chosen, rival := w.voter(low, 2), w.voter(high, 2)
	n := w.node(me, quorum(2), saved(election.State{MaxEpoch: 8, Granted: 8, GrantedTo: chosen.id()}))

	// The instance withdraws its claim of the epoch 9, because the disk fails. Then the disk recovers.
	n.holdSave = true
	n.until(claiming, 3*down)
	n.step(election.SaveFailed{Seq: n.saveSeq})
	n.is(slave)
	n.holdSave = false
	n.step(election.Drain{})

	n = n.restart()
	w.run(2 * down)
	if n.grantsClaim(rival, 8) {
		t.Error("a second instance got the vote for the epoch 8")
	}
	if !n.grantsClaim(chosen, 8) {
		t.Error("the instance that has the vote for the epoch 8 did not get it again")
	}
}

func TestMastersVoteForItsRaisedEpochSurvivesARestart(t *testing.T) {
	w, n, rival, _ := reigning(t, quorum(2))
	rival.p.MaxEpoch = 40
	w.run(2 * delay)
	if n.guard.Epoch != 41 {
		t.Fatalf("epoch after the report of a later term = %d, want 41", n.guard.Epoch)
	}

	n = n.restart()
	w.run(2 * down)
	if n.grantsClaim(rival, 41) {
		t.Error("a second instance got the vote for the epoch 41")
	}
	if !n.grantsClaim(rival, 42) {
		t.Error("a claim of the epoch 42 got no vote")
	}
}

// A master raises its epoch above the one that its peers report. So a restart must not lower that report.
func TestLatestTermSurvivesARestart(t *testing.T) {
	for name, showTerm := range map[string]func(*fake){
		"a peer reports that a claim was won": func(peer *fake) { peer.p.MaxEpoch = 8 },
		"two masters have used the epoch 7":   func(peer *fake) { peer.reigns(7) },
	} {
		t.Run(name, func(t *testing.T) {
			w, n, _ := following(t)
			peer := w.fake(low)
			peer.claims(8).send(heartbeat.KindClaim)
			showTerm(peer.serves())
			peer.send(heartbeat.KindHeartbeat)

			n = n.restart()
			w.run(delay)
			if got := n.last(heartbeat.KindHeartbeat).MaxEpoch; got != 8 {
				t.Errorf("epoch of the latest term = %d, want 8", got)
			}
		})
	}
}

func TestOperatorsOrdersSurviveARestart(t *testing.T) {
	w, n, _ := following(t)
	n.step(election.Drain{})
	n.step(election.SetMaintenance{For: time.Hour})

	view := n.restart().m.View(w.now)
	if !view.Drained || view.Maintenance != time.Hour {
		t.Errorf("drained = %v and maintenance = %v, want true and 1h", view.Drained, view.Maintenance)
	}
}
