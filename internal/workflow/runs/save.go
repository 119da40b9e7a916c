package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// record adds an event to the journal of a run whose record is loaded.
func (t *term) record(r *run, e Event) {
	if e.Form == flowapi.FormObjects {
		r.rec.Format = max(r.rec.Format, formatScopes)
	}
	r.rec.add(e)
	r.dirty = true
	r.span.spent.add(&e, time.Now().UnixMicro())

	if e.TookUs > 0 { // A sleep or a wait ends without a duration.
		e.At = r.rec.Message.Updated
		t.countStep(r.key, e)
	}
}

// load reads r.rec from the cache if it is not set, and reports whether the run can go on. A run that cannot is removed
// from the term.
func (t *term) load(r *run) bool {
	if r.rec == nil {
		r.rec, _ = t.store.load(r.key)
	}
	if r.rec == nil || (!r.rec.pinned() && !r.dirty) {
		r.rec = nil
		t.forget(r)
	}
	return r.rec != nil
}

// openRun returns a run in any state with its record loaded, or nil if there is none. Saving it unloads the record.
func (t *term) openRun(key string) (_ *run, err error) {
	r := cmp.Or(t.find(key), &run{key: key, ended: true})
	if err := t.save(r); err != nil { // otherwise each try of the caller would add its event once more
		return nil, err
	}

	if r.rec == nil {
		r.rec, err = t.store.load(key)
	}
	if r.rec == nil || r.removed {
		return nil, err
	}
	return r, nil
}

// newestRecord returns the record of a run with the changes that the cache lacks, or nil if there is none.
func (t *term) newestRecord(key string) (*Record, error) {
	if r := t.find(key); r != nil && r.rec != nil {
		return r.rec, nil
	}
	return t.store.load(key)
}

// errLocal is the error if the cache's settings keep it from replicating runs.
var errLocal = errors.New("workflows need a cache that replicates puts and updates; allow both in its settings")

// save writes the changes of a run to the cache, without waiting for slaves.
func (t *term) save(r *run) error {
	if t.ctx.Err() != nil {
		return cachetypes.ErrNotMaster
	}

	// A run that was stored and is no longer in the cache has been removed. Writing it would bring it back.
	if r.dirty && r.rec.stored && !t.store.has(r.key) {
		t.forget(r)
	}
	if r.removed {
		r.dirty = false
		return nil
	}

	if r.dirty {
		if t.cfg.Spec().HasLocalWrites {
			return errLocal
		}
		// When a child has ended, write the signal to its parent first. No master resumes an ended run, so in the other
		// order a takeover between the two writes would leave the parent waiting.
		if r.rec.Child && !r.rec.Reported && !r.rec.pinned() {
			if err := t.reportEnd(r.rec); err != nil {
				return err
			}
			r.rec.Reported = true
		}

		at, err := t.store.save(r.rec)
		if err != nil {
			return err
		}
		if r.rec.hasNewWork {
			t.amender.NoteWork(at)
			r.rec.hasNewWork = false
		}

		r.saved = at
		t.lastSaved = at
		r.rec.stored = true
		t.noteStored(r, r.rec)
	}

	r.dirty = false
	if r.attempt == nil {
		r.rec = nil
	}
	return nil
}

// commit waits until the changes of r are committed. With a nil r it waits for all that was written so far. It tries
// until ctx or the term ends, because a result must not be dropped while slaves or memory are lacking. It locks mu.
func (t *term) commit(ctx context.Context, r *run) error {
	if r != nil {
		t.committing.Add(1)
		defer t.committing.Add(-1)
	}
	return t.commitFrom(ctx, func() (cachetypes.Pos, error) { return t.flush(r) })
}

// Committing reports whether a run waits for a commit. A caller that only reads does not count.
func (e *Engine) Committing() bool {
	t := e.current()
	return t != nil && t.committing.Load() > 0
}

// commitFrom is like commit, but waits for the log position that flush returns. It calls flush for each try.
func (t *term) commitFrom(ctx context.Context, flush func() (cachetypes.Pos, error)) error {
	for {
		at, err := flush()
		if err == nil {
			err = t.store.awaitCommit(ctx, at)
		}

		if t.ctx.Err() != nil {
			return cachetypes.ErrNotMaster
		}
		if err == nil && t.cfg.Master() {
			t.stalled.Store(nil)
			return nil
		}

		// Only a failure of the cache counts as a stall for the status. A lease that has lapsed, or the end of ctx,
		// does not.
		if err == nil || ctx.Err() != nil {
			err = cmp.Or(err, cachetypes.ErrNotMaster)
		} else {
			t.stalled.CompareAndSwap(nil, &stall{time.Now(), err})
		}
		if !timing.Sleep(ctx, pollEvery) {
			return fmt.Errorf("%w (%v)", ctx.Err(), err) //nolint:errorlint // the last error is only a detail
		}
	}
}

// flush saves r, and returns the position that commit has to wait for. It locks mu.
func (t *term) flush(r *run) (cachetypes.Pos, error) {
	if r == nil {
		return t.cfg.Cache.Pos(), nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.save(r)
	return r.saved, err
}
