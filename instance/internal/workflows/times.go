package workflows

import (
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// ReadTimes collects the time of a run, and the times of its steps from its journal.
func (k Runs) ReadTimes(m *kinds.Entry, t *kinds.Times) {
	if whole, hasEnded := tryOfRun(m); hasEnded {
		t.Tries = append(t.Tries, whole)
	}

	journal := runs.PeekJournal(&m.Envelope, k.Entries.Blocks)
	t.Lacks.Steps = len(journal) == 0
	t.Lacks.Failures = t.Lacks.Steps

	for e := range journal.Outcomes {
		isCutOff := e.Type == runs.EventInDoubt
		hasFailed := e.Type == runs.EventError || isCutOff
		if e.Type != runs.EventCompleted && !hasFailed { // The run may have been retried after this end.
			t.Tries = append(t.Tries, kinds.Try{EndedMs: e.At, HasFailed: true})
			continue
		}

		if hasFailed && codec.RunReasonOf(e.Error) == record.RunCancelled { // A cancel is raised in place of the step.
			continue
		}
		if name := stepName(e.Step); name != "" {
			t.Tries = append(t.Tries, kinds.Try{Step: name, EndedMs: e.At, TookUs: e.TookUs, HasFailed: hasFailed})
			t.Lacks.Steps = t.Lacks.Steps || isCutOff
		}
	}
}

// tryOfRun returns the time from the start of a run to its end.
func tryOfRun(m *kinds.Entry) (_ kinds.Try, hasEnded bool) {
	state, created, ok := runs.PeekHeader(&m.Envelope)
	if !ok || state == admin.MessageRunning {
		return kinds.Try{}, false
	}

	hasFailed := state != admin.MessageDone // The profile counts a cancelled run as failed too.
	return kinds.Try{EndedMs: m.Updated, TookUs: max(1, (m.Updated-created)*1000), HasFailed: hasFailed}, true
}
