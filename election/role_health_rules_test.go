package election

import (
	"testing"
	"time"
)

func TestChangeOfHealthRecomputesTheTurnToClaim(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.claimTurn.ownTurnAt = m.now + rigDelay }, func(m *roleRig) bool {
		m.handleHealth(true)
		return m.claimTurn == claimTurn{}
	})

	check("the check passes again", true, func(m *roleRig) { m.unhealthy = true })
	check("the check still passes", false, nil)
}

func TestFormerMasterPausesOnlyIfItsCheckHasFailed(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) { m.pauseAfterFailedCheck = time.Minute }, func(m *roleRig) string {
		m.tickHealth()
		return m.whyPaused()
	})

	check("the check has failed", PauseHealth, func(m *roleRig) { m.unhealthy = true })
	check("the check has passed", "", nil)
}

func TestResumeCancelsOnlyADrainThatStillWaitsForItsSuccessor(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.lead()
		m.drain()
	}, func(m *roleRig) bool {
		m.resume()
		return !m.handover.active
	})

	check("the successor has not answered", true, nil)
	check("the work is stopping", false, (*roleRig).beginDraining)
	check("the handover has another cause", false, func(m *roleRig) { m.handover.cause = CauseSwitchover })
	check("the health check fails too", false, func(m *roleRig) { m.handleHealth(false) })
}
