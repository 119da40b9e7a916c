package profiler

// This file keeps Once from accepting a message while a fenced step of its failed attempt is still running, as it is
// behind http.TimeoutHandler. The effect would otherwise run twice at the same time. In a command of `interlok-ha run`
// the tracker of package report does that, because it also sees the steps that package weave has inserted.

// countFenced counts the start or the end of a fenced step. An instance does not count the steps that a command
// reports, because it never receives the end of one that has outlived its workflow. The caller holds sh.mu.
func (sh *shard) countFenced(m *message, n int) {
	if source := m.delivery.Source(); sh.profiler.failover != nil || !source.Awaits || source.Reported {
		return
	}

	if sh.fenced == nil {
		sh.fenced = map[string]int{}
	}
	sh.fenced[m.id] += n
	if sh.fenced[m.id] == 0 {
		delete(sh.fenced, m.id)
	}
}

// hasLingeringStep reports whether a fenced step has outlived the failed workflow of a message. The caller holds sh.mu.
func (sh *shard) hasLingeringStep(id string) bool { return sh.fenced[id] > 0 && sh.failed[id] > 0 }
