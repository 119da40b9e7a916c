package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// Skipping is an engine whose time can be skipped, for the unit tests of users. It leaves the clock alone, and moves
// the times in the runs back instead.
type Skipping struct{ *Engine }

// OpenSkipping begins the term of an engine whose cache does not run. Each write counts as committed.
func (e *Engine) OpenSkipping() Skipping {
	e.store.awaitCommit = func(context.Context, cachetypes.Pos) error { return nil }
	e.cfg.exactPauses = true
	e.Open()
	return Skipping{e}
}

// Report is like [Engine.Report], but never waits in memory. Time is skipped only between attempts, so it makes the
// program suspend the workflow's function even for a short wait.
func (e Skipping) Report(ctx context.Context, r flowapi.Report) (flowapi.Answer, error) {
	// With a cancelled context, the engine answers at once and does not wait.
	impatient, cancel := context.WithCancel(ctx)
	cancel()
	answer, err := e.Engine.Report(impatient, r)
	answer.LingerMs = 0

	t := e.current()
	waits := r.Op == flowapi.OpBegin || r.Op == flowapi.OpSleep
	decided := answer.Proceed || answer.Parked
	if t == nil || !waits || decided {
		return answer, err
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	// A program that is stopping parks no branch, and would repeat its report for ever.
	if a := t.attempts[r.Attempt]; a != nil && !a.worker.leaving.Load() && !a.mustRaiseCancel(a.step(r.Step)) {
		s := a.step(r.Step)
		s.parked = flowapi.PathOf(r.Step) != "" || len(r.Signals) > 0
		if !s.parked {
			a.wake = min(cmp.Or(a.wake, s.due), s.due)
		}
		answer.Parked = s.parked
	}
	return answer, err
}

// Skip lets time pass until the next run is due, but no longer than most. While a run can go on, it skips nothing and
// returns true for busy. If no run will ever be due, the error says what each one waits for.
func (e Skipping) Skip(most time.Duration) (skipped time.Duration, busy bool, _ error) {
	t := e.current()
	if t == nil {
		return 0, true, nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.attempts) > 0 {
		return 0, true, nil
	}

	sleepers, stuck := t.runsThatWillWake()
	if len(sleepers) == 0 {
		return most, false, stuck
	}

	ms := most.Milliseconds()
	for _, rec := range sleepers {
		ms = min(ms, rec.Wake-time.Now().UnixMilli())
		if ms < 0 {
			ms = 0
			busy = true
		}
	}

	for r, rec := range sleepers {
		if err := t.shiftBack(r, rec, ms); err != nil {
			return 0, false, err
		}
	}
	return time.Duration(ms) * time.Millisecond, busy || len(t.attempts) > 0, nil
}

// maxReplays is the number of attempts after which SkipSleep applies to a run. Each attempt replays the whole journal.
const maxReplays = 50

// SkipSleep lets time pass until a sleep is over that an attempt has just reported, so that the attempt can go on. It
// does so only in a long loop, and if nothing else is due meanwhile. It reports whether the sleep is over.
func (e Skipping) SkipSleep(attempt, slot string) bool {
	t := e.current()
	if t == nil {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.attempts[attempt]
	isOnlyAttempt := a != nil && len(t.attempts) == 1
	if !isOnlyAttempt || a.run.rec.Message.Attempts <= maxReplays || !a.onlySleeps(slot) {
		return false
	}

	s := a.steps[slot]
	others, _ := t.runsThatWillWake()
	delete(others, a.run)
	for _, rec := range others {
		if rec.Wake <= s.due {
			return false
		}
	}

	now := time.Now().UnixMilli()
	for r, rec := range others {
		if t.shiftBack(r, rec, max(0, s.due-now)) != nil {
			return false
		}
	}

	s.due = now
	a.wake = 0
	return true
}

// onlySleeps reports whether the attempt has nothing open but a sleep with an end, outside of any branch.
func (a *attempt) onlySleeps(slot string) bool {
	for other := range a.steps {
		if other != slot && other != "" {
			return false
		}
	}

	s := a.steps[slot]
	hasEnd := s != nil && s.due > 0 && !Endless(s.due)
	return hasEnd && flowapi.PathOf(slot) == ""
}

// runsThatWillWake returns the runs that will go on once enough time has passed, and an error that says why the other
// runs will not.
func (t *term) runsThatWillWake() (_ map[*run]*Record, stuck error) {
	all := map[*run]*Record{}
	for key, r := range t.runs {
		// A run that is behind another needs no time to pass. The first of a lane stands for all in the error.
		if l, _ := t.awaitedTurn(r); l != nil && t.isHeld(l) {
			if r.isBehind() && l.behind[0] == r {
				stuck = errors.Join(stuck, behindError(r, t.blockerOf(l)))
			}
			continue
		}

		rec, err := t.newestRecord(key)
		switch {
		case rec == nil || !rec.pinned(): // the run has ended, or cannot be read
		case rec.State == flowapi.GivenUp:
			err = fmt.Errorf("%s was given up: %s", key, rec.Message.Error)
		case len(r.queue.workers) == 0:
			err = fmt.Errorf("%s has no function; add its workflow with flowtest.With, or import it in Python", key)
		case Endless(rec.Wake):
			err = t.endlessWaitError(key, rec)
		default:
			all[r] = rec
		}
		stuck = errors.Join(stuck, err)
	}
	return all, stuck
}

// endlessWaitError returns an error that says what a run waits for without a timeout.
func (t *term) endlessWaitError(key string, rec *Record) error {
	events, _ := t.store.journal(rec) // Without a journal no signal is named.
	signals := slices.DeleteFunc(Awaited(events), func(name string) bool { return strings.HasPrefix(name, "(") })
	if len(signals) == 0 {
		return fmt.Errorf("%s waits for a child", key)
	}
	return fmt.Errorf("%s waits for the signal %s, which the test has to send", key, strings.Join(signals, " or "))
}

// isHeld reports whether an unfinished run blocks l, the line of runs with one order key. It returns false if the line
// only waits for the last step of a cancelled or removed run to return.
func (t *term) isHeld(l *lane) bool {
	blocker := t.blockerOf(l)
	return blocker != nil && (blocker == l.holder || len(blocker.keeps) > 0)
}

// behindError returns an error that names the run which blocks r, the first waiting run of a lane.
func behindError(r, blocker *run) error {
	if blocker.lane != r.lane {
		return fmt.Errorf("%s waits behind %s, which keeps the turn of a cancelled run", r.key, blocker.key)
	}
	return fmt.Errorf("%s waits behind %s, which has the same order key", r.key, blocker.key)
}

// shiftBack rewrites a run as if everything had happened ms milliseconds earlier, and wakes the run if it is due then.
func (t *term) shiftBack(r *run, rec *Record, ms int64) error {
	if rec.Wake <= 1 { // it is in its queue
		return nil
	}
	events, err := t.store.journal(rec)
	if err != nil {
		return err
	}

	rec.Pages = 0
	rec.Paged = 0
	rec.tail = nil
	for _, e := range events {
		for _, at := range []*int64{&e.At, &e.Until, &e.Began} {
			if *at > 1 {
				*at -= ms
			}
		}
		rec.tail = appendLine(rec.tail, e)
	}

	r.rec = rec
	r.dirty = true
	rec.Wake -= ms
	if rec.Wake <= time.Now().UnixMilli() {
		t.wake(r)
	}
	return t.save(r)
}

// Serving reports whether a program has begun to receive runs.
func (e Skipping) Serving() bool {
	t := e.current()
	if t == nil {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range t.queues {
		if len(q.workers) > 0 {
			return true
		}
	}
	return false
}

// Unfinished reports whether a run exists, and has neither ended nor been given up.
func (e Skipping) Unfinished(r flowapi.Run) bool { return e.Runs(keyOf(r)) }
