package profiler

// A fenced step can outlive its failed workflow, for example if http.TimeoutHandler has given up on the handler. If
// Once accepted the message again at that time, the step would run twice at once. So this file counts the running
// fenced steps of each message. In a command of `interlok-ha run` the tracker of package report does that instead,
// because it also sees the steps that package weave has inserted.

// countFenced adds n, which is 1 or -1, to the number of fenced steps that are running for a message. It counts only
// for an adapter in this process that waits for commits. In a command, package report counts instead. An instance does
// not count the steps that its command reports, because it never receives the end of one that has outlived its
// workflow. The caller holds sh.mu.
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
