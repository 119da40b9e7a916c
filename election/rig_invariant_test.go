package election

import (
	"testing"
	"time"
)

// CheckedStep is Step for the rig and the world. It fails the test if the step changes the state that has to survive a
// restart, such as the vote or the latest term, and requests no save.
func (m *Machine) CheckedStep(t testing.TB, now time.Duration, in Input) Output {
	want := m.disk.State
	voteBeforeClaim := m.lastCountableVote()

	out := m.Step(now, in)
	if out.Save != nil {
		return out
	}
	got := m.disk.State

	// A claim that is withdrawn before it was sent takes its vote back only in memory. The stored vote has a greater
	// epoch, so a restarted instance merely refuses more claims.
	if (storedVote{got.Granted, got.GrantedTo}) == voteBeforeClaim {
		want.Granted, want.GrantedTo = got.Granted, got.GrantedTo
	}

	// A term whose master is known waits for the next save. Its epoch is in MaxEpoch, so it is not used again.
	if !m.lastMaster.IsZero() && got.Reigned <= want.MaxEpoch {
		want.Reigned = got.Reigned
	}

	if got != want {
		t.Errorf("the input %T has changed the state, and requested no save\nfrom %+v\nto   %+v", in, want, got)
	}
	return out
}

// Step lets the tests of the rig check the invariant of CheckedStep too.
func (r *rig) Step(now time.Duration, in Input) Output { return r.CheckedStep(r.t, now, in) }
