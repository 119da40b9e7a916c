package runs

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// pluralize returns the text one if n is 1. Otherwise it returns the text many, with n in place of a %d.
func pluralize(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return strings.Replace(many, "%d", strconv.Itoa(n), 1)
}

// problemAfter is how long runs may wait for a program, or for a commit, before the status reports a problem.
const problemAfter = 15 * time.Second

// Problems returns the reasons why runs cannot go on, as findings with the code [admin.ProblemWorkflow]. Anybody may
// read the status, so the findings never contain a run's error. They contain a run's id only if that run blocks an
// order key.
func (e *Engine) Problems() (all []admin.Finding) {
	t := e.current()
	if t == nil {
		return nil
	}

	all = e.overdueHookFindings(longStep)
	t.mu.Lock()
	defer t.mu.Unlock()

	if s := t.stalled.Load(); s != nil && len(t.runs) > 0 && time.Since(s.since) > problemAfter {
		all = append(all, e.cfg.finish(e.cfg.stalledFinding(s.err)))
	}

	counts := t.tallies()
	cycles := t.intactCycles()
	for _, name := range slices.Sorted(maps.Keys(t.queues)) {
		c := counts[name]
		q := t.queues[name]
		if c.givenUp > 0 {
			all = append(all, e.cfg.finish(t.givenUpProblem(q, c.givenUp)))
		}
		if len(cycles[name]) > 0 {
			all = append(all, e.cfg.finish(cycleFinding(name, cycles[name])))
		}

		if s := &q.schedule; s.refusal != nil && time.Since(s.next) > problemAfter {
			why, _ := errors.AsType[*admin.Error](e.cfg.toAPIError(s.refusal))
			all = append(all, e.cfg.finish(e.cfg.refusedScheduleFinding(name, s.next, why)))
		}

		if len(q.workers) > 0 || t.stopping() || time.Since(q.lastServed) <= problemAfter {
			continue
		}
		if q.schedule.overdue() {
			all = append(all, e.cfg.finish(e.cfg.dueScheduleFinding(name, q.schedule.next, cursorKey(q))))
		}
		if c.open > 0 {
			all = append(all, e.cfg.finish(e.cfg.undefinedFinding(name, c.open)))
		}
	}

	waits, _ := t.waitFindings()
	return slices.Concat(all, waits, t.overdueStepFindings())
}

// longStep is for how long a step without a timeout may be open before that is a problem.
const longStep = 15 * time.Minute

// blockedAfter is how long queued runs may wait without progress of the runs ahead, and how long a step may exceed its
// timeout, before the status reports a problem.
const blockedAfter = time.Minute

// adviceRunsWait is the code of an advice in the status: runs are waiting for a slot or for memory, but the runs ahead
// of them make progress. It is also used for an order key that one run holds for long.
const adviceRunsWait = "runs-wait"

// Advice returns why runs wait although nothing is wrong, and where their order is not assured.
func (e *Engine) Advice() []admin.Finding {
	t := e.current()
	if t == nil {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	_, advice := t.waitFindings()
	return slices.Concat(advice, t.orderAdvice())
}

// waitFindings returns findings about the runs that wait for memory or for a slot. A finding is advice while the runs
// ahead make progress, and otherwise a problem.
func (t *term) waitFindings() (problems, advice []admin.Finding) {
	add := func(healthy bool, f admin.Finding) {
		if healthy {
			f.Code = adviceRunsWait
			advice = append(advice, f)
		} else {
			problems = append(problems, f)
		}
	}

	if t.memoryLine.waiting {
		add(time.Since(t.memoryLine.lastProgress) <= blockedAfter, t.cfg.finish(t.cfg.memoryFinding()))
	}

	waits := func(r *run) bool { return !r.ended }
	for _, name := range slices.Sorted(maps.Keys(t.queues)) {
		q := t.queues[name]
		if time.Since(q.lastProgress) <= blockedAfter {
			continue
		}
		if slices.ContainsFunc(q.fresh, waits) || slices.ContainsFunc(q.resumed, waits) {
			add(t.isInSteps(q), t.cfg.finish(blockedFinding(name, q.lastProgress)))
		}
	}
	return problems, advice
}

// isInSteps reports whether all slots of a workflow are taken for a good reason, so that its queued runs are merely
// waiting and not blocked. That is so if each attempt is in a step that is not overdue, or if some step has a timeout
// and is still within it.
func (t *term) isInSteps(q *queue) bool {
	busy := 0
	for _, a := range t.attempts {
		if a.run.queue != q {
			continue
		}

		inStep := false
		for _, s := range a.steps {
			if time.Since(s.began).Milliseconds() < s.policy.TimeoutMs {
				return true
			}
			inStep = inStep || (!s.began.IsZero() && !s.overdue())
		}
		if inStep {
			busy++
		}
	}
	return busy == q.active
}

// overdue reports whether a step has been in progress for too long.
func (s *step) overdue() bool {
	if s.policy.TimeoutMs > 0 {
		return !s.began.IsZero() && (time.Since(s.began)-blockedAfter).Milliseconds() > s.policy.TimeoutMs
	}
	return !s.began.IsZero() && time.Since(s.began) > longStep
}

// overdueStepFindings reports the oldest overdue step of each workflow.
func (t *term) overdueStepFindings() (all []admin.Finding) {
	slots := map[string]string{}
	since := map[string]time.Time{}
	for _, a := range slices.AppendSeq(slices.Collect(maps.Values(t.attempts)), maps.Values(t.lateAttempts)) {
		for slot, s := range a.steps {
			if name := a.run.queue.name; s.overdue() && (slots[name] == "" || s.began.Before(since[name])) {
				slots[name] = slot
				since[name] = s.began
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(slots)) {
		all = append(all, t.cfg.finish(openStepFinding(name, nameOf(slots[name]), since[name])))
	}
	return all
}

// overdueHookFindings reports steps that have been open for longer than limit in reported messages, as opposed to runs
// of durable workflows. It reports at most one step for each workflow.
func (e *Engine) overdueHookFindings(limit time.Duration) (all []admin.Finding) {
	if e.cfg.ReportedBefore == nil {
		return nil
	}

	const mostRead = 1000
	ids := e.cfg.ReportedBefore(time.Now().Add(-limit))
	seen := map[string]bool{}
	slices.Sort(ids)

	for _, id := range ids[:min(len(ids), mostRead)] {
		m, _ := e.store.get(id)
		open := m.Open()
		since := time.UnixMilli(m.Updated)
		if len(open) > 0 && time.Since(since) > limit && !seen[m.Workflow] {
			seen[m.Workflow] = true
			all = append(all, e.cfg.finish(openStepFinding(m.Workflow, open[len(open)-1].Name, since)))
		}
	}
	return all
}
