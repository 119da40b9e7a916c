package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// The step comes 2 s late, as after a freeze of the process. An opening master has won, but has not started its work.
func TestStallEndsATermOnlyWhileItIsOpening(t *testing.T) {
	opening := withState(heartbeat.StateOpening)
	for _, c := range []rigCase[heartbeat.State]{
		{"an opening master", heartbeat.StateSlave, opening},
		{"a working master", heartbeat.StateMaster, unchanged},
		{"the rule is off", heartbeat.StateOpening, withAll(opening, withoutRule(rule.Stall))},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			c.vary(r)

			r.Step(r.now+2*time.Second, Wake{})
			c.check(t, "state after the stall", r.state)
		})
	}
}

// The process wakes 2 s late, so it may have missed objections to its claim.
func TestStallEndsAClaim(t *testing.T) {
	for _, c := range []rigCase[heartbeat.State]{
		{"a claim", heartbeat.StateSlave, unchanged},
		{"the rule is off", heartbeat.StateClaiming, withoutRule(rule.Stall)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := claimingRig(t, claimAfterSilence)
			c.vary(r)

			r.now = r.wakeAt + 2*time.Second
			r.detectStall()
			c.check(t, "state after the stall", r.state)
		})
	}
}

// The slave's step comes more than a lease late, so it may have missed heartbeats. Repeated stalls must not keep a
// silent master alive for ever.
func TestLongStallRestartsTheTimeoutOfAMasterThatWasHeardSinceTheLastStall(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the first stall", true, unchanged},
		{"no packet since the last stall", false, func(r *rig) { r.listeningSince = r.now }},
		{"the master's term has ended", false, withEndedTerm},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			c.vary(r)

			r.Step(r.wakeAt+r.timers.Down, Wake{})
			c.check(t, "the timeout restarts", r.followed.heardAt == r.now)
		})
	}
}

// The master times out during the first stall. Its heartbeats may still be unread after that one, but not after the
// second.
func TestShortStallsProlongTheLifeOfAMasterOnlyOnce(t *testing.T) {
	r := followingRig(t)
	r.pass(r.masterTimeoutAt() - r.now - time.Second)

	for stall, want := range []bool{true, false} {
		r.Step(r.wakeAt+2*time.Second, Wake{})
		if got := r.masterLive(); got != want || r.state != heartbeat.StateSlave {
			t.Errorf("after stall %d the master is live: %v, and the state is %v; want %v, and a slave",
				stall+1, got, r.state, want)
		}
	}
}
