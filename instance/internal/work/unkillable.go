package work

// KillReporter is implemented by a service whose processes can survive an attempt to kill them.
type KillReporter interface {
	// Unkillable reports whether a process of the service still exists several seconds after it was killed.
	Unkillable() bool
}

// Unkillable implements [KillReporter]. It returns false for systemd units, because systemd kills their processes.
func (w *Command) Unkillable() bool {
	r := w.currentRun()
	if r == nil {
		return false
	}

	p, isOwn := r.Process.(KillReporter)
	return isOwn && p.Unkillable()
}
