package runs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/apierror"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// Retry resumes a run that has failed, was given up or was cancelled. Its completed steps do not run again.
func (e *Engine) Retry(ctx context.Context, n flowapi.Run) error {
	return e.operate(ctx, n, func(t *term, rec *Record) (*run, error) {
		key := keyOf(n)
		if rec.State == flowapi.Running || rec.State == flowapi.Done {
			return nil, refuse(key, rec, "only a run that has failed, was given up or was cancelled can be retried")
		}
		if err := t.checkStray(key); err != nil {
			return nil, err
		}
		if _, err := t.store.journal(rec); err != nil {
			return nil, explain(err)
		}
		if err := t.store.pinPages(key, rec.Pages, true); err != nil {
			return nil, explain(err)
		}
		rec.State, rec.Crashes, rec.Unsure = flowapi.Running, 0, 0
		for _, e := range rec.takeDoubts() { // they decide which permanent errors stay
			rec.add(e)
		}
		rec.add(Event{Type: EventRetried, Instance: t.cfg.Instance})
		if _, err := t.store.save(rec); err != nil {
			return nil, explain(err)
		}
		if old := t.runs[key]; old != nil {
			old.rec, old.dirty = nil, false
		}
		t.enqueue(t.add(key), true, 0)
		return nil, nil
	})
}

// Cancel ends a run that is running or was given up. The context of its step in progress ends, if it has one.
func (e *Engine) Cancel(ctx context.Context, n flowapi.Run) error {
	return e.operate(ctx, n, func(t *term, rec *Record) (*run, error) {
		key := keyOf(n)
		if !rec.pinned() {
			return nil, refuse(key, rec, "it has ended already")
		}
		r := t.runs[key]
		if r == nil {
			r = t.add(key)
		}
		t.cancelSteps(r)
		r.rec = rec
		if rec.Open && r.attempt == nil { // a retry has to know that the last master may have begun a step
			t.interrupt(r)
		}
		t.finish(r, flowapi.Outcome{State: flowapi.Cancelled, Error: "it was cancelled"})
		return r, nil
	})
}

// operate calls change with the newest record of a run while it holds term.mu, and commits what that has done.
func (e *Engine) operate(ctx context.Context, n flowapi.Run, change func(*term, *Record) (*run, error)) error {
	if err := n.Check(); err != nil {
		return invalid(err)
	}
	t, err := e.awaitTerm(ctx)
	if err != nil {
		return err
	}
	var changed *run
	t.mu.Lock()
	rec, err := t.store.load(keyOf(n))
	if r := t.runs[keyOf(n)]; r != nil && r.rec != nil {
		rec = r.rec
	}
	switch {
	case t.ctx.Err() != nil:
		err = explain(cache.ErrNotMaster)
	case err != nil:
		err = explain(err)
	case rec == nil:
		err = unknown(keyOf(n))
	default:
		changed, err = change(t, rec)
	}
	t.mu.Unlock()
	if err != nil {
		return err
	}
	return explain(t.commit(ctx, changed))
}

// checkStray returns an error if a step of the run with this key has outlived that run.
func (t *term) checkStray(key string) error {
	for _, a := range t.stray {
		if a.run.key == key {
			return apierror.New(admin.KindRefused,
				fmt.Sprintf("a step of the run %q is still in progress, and would run twice at once", key),
				"retry when it has returned; if it hangs, restart its program, for example by a switchover")
		}
	}
	return nil
}

func refuse(key string, rec *Record, why string) error {
	return apierror.New(admin.KindRefused, fmt.Sprintf("the run %q has the state %s: %s", key, rec.State, why), "")
}

// counted returns one if n is 1, and otherwise many, with n in the place of a %d.
func counted(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return strings.Replace(many, "%d", strconv.Itoa(n), 1)
}

// troubleAfter is for how long runs may lack a program or a commit before that is a problem.
const troubleAfter = 15 * time.Second

// Problems returns what keeps runs from going on, as findings with the code [admin.ProblemWorkflow]. Anybody
// may read the status, so they have neither the id nor the error of a run.
func (e *Engine) Problems() (all []admin.Finding) {
	t := e.current()
	if t == nil {
		return nil
	}
	add := func(subject, format string, args ...any) {
		all = append(all, admin.Finding{Code: admin.ProblemWorkflow, Of: subject, Text: fmt.Sprintf(format, args...)})
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.stalled.Load(); s != nil && len(t.runs) > 0 && time.Since(s.since) > troubleAfter {
		advice := "look at interlok-ha cache stats"
		if errors.Is(s.err, cache.ErrNoMemory) {
			advice = "raise failover.cache.max.bytes on all instances"
		} else if errors.Is(s.err, cache.ErrNoReplica) {
			advice = "start another instance that keeps a copy, or find in interlok-ha status why it is not in sync"
		}
		add("", "runs of workflows wait, because their progress cannot be committed (%v): %s", s.err, advice)
	}
	type count struct{ open, givenUp int }
	counts := map[string]count{}
	for _, r := range t.runs {
		c := counts[r.queue.name]
		if !r.ended {
			c.open++
		} else if r.end == nil || r.end.outcome.State == flowapi.GivenUp {
			c.givenUp++
		}
		counts[r.queue.name] = c
	}
	for _, name := range slices.Sorted(maps.Keys(t.queues)) {
		c, q := counts[name], t.queues[name]
		if c.givenUp > 0 {
			add(name, "%s of the workflow %s %s given up: see interlok-ha messages ls --state given-up, "+
				"and messages show ID, retry ID or cancel ID",
				counted(c.givenUp, "1 run", "%d runs"), name, counted(c.givenUp, "was", "were"))
		}
		if s := &q.schedule; s.refusal != nil && time.Since(s.next) > troubleAfter {
			why, _ := errors.AsType[*admin.Error](explain(s.refusal))
			add(name+" cannot start", "the schedule of the workflow %s waits since %s: %s",
				name, s.next.UTC().Format(time.RFC3339), strings.TrimSuffix(why.Detail+"; "+why.Mend, "; "))
		}
		if len(q.workers) > 0 || time.Since(q.served) <= troubleAfter {
			continue
		}
		if q.schedule.overdue() {
			add(name+" is due", "the schedule of the workflow %s waits since %s, because no program on the master "+
				"defines it: start one that does, or end the schedule with interlok-ha cache rm %q",
				name, q.schedule.next.UTC().Format(time.RFC3339), cursorKey(q))
		}
		if c.open > 0 {
			add(name+" has no program", "%s of the workflow %s %s, "+
				"because no program on the master defines it: start one that does",
				counted(c.open, "1 run", "%d runs"), name, counted(c.open, "waits", "wait"))
		}
	}
	return all
}
