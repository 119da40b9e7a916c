package flowapi

import "slices"

// Wait describes a wait for signals.
type Wait struct {
	Signals []string `json:"signals"` // Each signal is written as NAME#n.
	Ms      int64    `json:"ms"`      // This is the timeout.
}

// timeoutToleranceMs is by how much the timeout of a wait may differ from the stored one, and still count as equal. The
// stored timeout is inexact, because it is computed from the deadline and the time at which that was recorded.
const timeoutToleranceMs = 1000

// Replaces reports whether w is a different wait than the stored one at its position, so that the code has changed. It
// counts as different if it shares no signal with the stored wait, and has a longer timeout.
func (w Wait) Replaces(stored Wait) bool {
	if len(stored.Signals) == 0 || w.Ms <= stored.Ms+timeoutToleranceMs {
		return false
	}
	return !slices.ContainsFunc(stored.Signals, w.awaitsNameOf)
}

// awaitsNameOf reports whether one of the signals of w has the same name as the given signal.
func (w Wait) awaitsNameOf(signal string) bool {
	wanted, _ := SplitSignal(signal)
	return slices.ContainsFunc(w.Signals, func(awaited string) bool {
		name, _ := SplitSignal(awaited)
		return name == wanted
	})
}
