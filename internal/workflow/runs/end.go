package runs

import (
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// end passes the outcome of a run to those who wait for it. Read the outcome only after the channel is closed.
type end struct {
	committed chan struct{}
	outcome   flowapi.Outcome
}

// uncommittedEnd is the end of a run that is saved, but not committed yet.
type uncommittedEnd struct {
	*end
	run   *run
	pages int // how many pages of the journal to unpin after the commit
}

// finish ends a run whose record is loaded. The callers of Wait receive the outcome once the end is committed.
func (t *term) finish(r *run, o flowapi.Outcome) {
	last := Event{Type: o.State, Instance: t.cfg.Instance, Error: o.Error}
	if a := r.attempt; a != nil {
		last.Returned = a.hasReturnedCancelled
		t.abandon(a)
	}

	rec := r.rec
	rec.State = o.State
	rec.Result = o.Result
	rec.Form = o.Form
	rec.Message.Error = o.Error
	rec.Open = false
	rec.Wake = 0
	rec.Unsure = 0
	rec.Listens = false
	rec.WaitsFor = nil
	if !rec.pinned() {
		t.reviewKeptTurns(rec.Keeps)
		rec.Keeps = nil
	}

	// A run that is done is never resumed, so it can have the basic format.
	if o.State == flowapi.Done {
		rec.Format = format
	}
	if isUnsure(o.State) {
		rec.Unsure = t.cfg.Cache.Pos().Epoch
	}

	spent := r.span.spent
	if r.span.ctx == nil { // The run has had no attempt in this term.
		events, _ := t.store.journal(rec) // Without a journal, no time belongs to a step.
		spent = spentIn(events)
	}
	t.record(r, last)
	t.countEnd(rec, spent)
	r.span.end(o.Error)
	if o.State == flowapi.GivenUp {
		t.cfg.Log.Warn().Str("run", r.key).Str("reason", o.Error).Msg("A run of a workflow was given up")
	}

	if r.end == nil || r.ended {
		r.end = &end{committed: make(chan struct{})}
	}
	t.markEnded(r)
	r.end.outcome = o

	// If the save fails, retry it in a goroutine of its own, so that this run does not delay the ends of the others.
	err := t.save(r)
	e := uncommittedEnd{r.end, r, rec.Pages}
	if err != nil {
		go func() {
			if t.commit(t.ctx, r) == nil {
				t.mu.Lock()
				defer t.mu.Unlock()
				e.pages = rec.Pages
				t.announceEnd(e)
			}
		}()
		return
	}

	if o.State != flowapi.GivenUp {
		t.leaveLane(r)
	}

	t.uncommittedEnds = append(t.uncommittedEnds, e)
	if len(t.uncommittedEnds) == 1 {
		go t.commitEnds()
	}
}

// commitEnds announces the saved ends as they are committed, until none is left. They share this goroutine, because
// one cancel can end any number of runs. It locks mu.
func (t *term) commitEnds() {
	t.committing.Add(1)
	defer t.committing.Add(-1)

	for more := true; more; {
		var count int
		err := t.commitFrom(t.ctx, func() (cachetypes.Pos, error) {
			t.mu.Lock()
			defer t.mu.Unlock()
			count = len(t.uncommittedEnds)
			return t.lastSaved, nil
		})
		if err != nil {
			return
		}

		t.mu.Lock()
		for _, e := range t.uncommittedEnds[:count] {
			t.announceEnd(e)
		}
		clear(t.uncommittedEnds[:count])
		t.uncommittedEnds = t.uncommittedEnds[count:]
		more = len(t.uncommittedEnds) > 0
		t.mu.Unlock()
	}
}

// announceEnd passes a committed outcome to the callers of Wait, and removes the run from the term unless it was given
// up.
func (t *term) announceEnd(e uncommittedEnd) {
	r := e.run
	state := e.outcome.State

	if isUnsure(state) && t.runs[r.key] == r && r.end == e.end {
		t.confirmEnd(r.key)
	}
	if state != flowapi.GivenUp && t.runs[r.key] == r && t.ctx.Err() == nil {
		if !r.hasKey && r.queue.settings.Ordered {
			r.queue.keyless.add()
		}
		t.drop(r.key)
		_ = t.store.pinPages(r.key, e.pages, false) // reconcile tries again
	}
	t.passTurns()
	close(e.committed)
}

// isUnsure reports whether an end with this state counts only once it is committed. If the master dies before it has
// committed that a run was cancelled or given up, the next master could resume the run; see Header.Unsure.
func isUnsure(state string) bool { return state == flowapi.Cancelled || state == flowapi.GivenUp }

// confirmEnd records that the end of a run is committed, so that the slaves can report it.
func (t *term) confirmEnd(key string) {
	if rec, _ := t.store.load(key); rec != nil && t.ctx.Err() == nil {
		rec.Unsure = 0
		_, _ = t.store.save(rec) // the record shrinks, so this fails only with the term
	}
}

// endOf returns the end of a run, which may lie in the future. It returns nil if t is nil, or if the outcome has to be
// read from the cache. It locks mu.
func (t *term) endOf(key string) *end {
	if t == nil {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.runs[key]
	if r == nil {
		return nil
	}

	if r.end == nil && !r.ended {
		r.end = &end{committed: make(chan struct{})}
	}
	return r.end
}
