package work

// KillReporter is work whose processes can outlive the attempt to kill them.
type KillReporter interface {
	// Unkillable reports whether a process of the work has been killed, and is still there seconds later.
	Unkillable() bool
}

// Unkillable implements [KillReporter]. It is false for systemd units, whose processes systemd kills.
func (w *Command) Unkillable() bool {
	r := w.currentRun()
	if r == nil {
		return false
	}

	p, isOwn := r.process.(KillReporter)
	return isOwn && p.Unkillable()
}
