package election

import (
	"testing"
	"time"
)

// These constants name the argument of handleHealth.
const checkPasses, checkFails = true, false

// A health check passes. If that is a change, the slave clears its turn to claim, so that it is computed anew.
func TestChangeOfHealthRecomputesTheTurnToClaim(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the check passes again", true, func(r *rig) { r.unhealthy = true }},
		{"the check still passes", false, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.claimTurn.ownTurnAt = r.now + rigDelay
			c.vary(r)

			r.handleHealth(checkPasses)
			c.check(t, "the turn is recomputed", r.claimTurn == claimTurn{})
		})
	}
}

func TestFormerMasterPausesOnlyIfItsCheckHasFailed(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the check has failed", PauseHealth, func(r *rig) { r.unhealthy = true }},
		{"the check has passed", "", unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.pauseAfterFailedCheck = time.Minute
			c.vary(r)

			r.tickHealth()
			c.check(t, "why paused", r.whyPaused())
		})
	}
}

func TestResumeCancelsOnlyADrainThatStillWaitsForItsSuccessor(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the successor has not answered", true, unchanged},
		{"the work is stopping", false, (*rig).beginDraining},
		{"the handover has another cause", false, func(r *rig) { r.handover.cause = CauseSwitchover }},
		{"the health check fails too", false, func(r *rig) { r.handleHealth(checkFails) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			r.drain()
			c.vary(r)

			r.resume()
			c.check(t, "the drain is cancelled", !r.handover.isActive())
		})
	}
}
