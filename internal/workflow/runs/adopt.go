package runs

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// A term inherits runs from the last master. Runs also arrive from the other side of a split and by an import, and an
// operator can remove one. The cache reports all of these as changes to its entries in flight.

// importWait is how long a run waits for missing pages of its journal before it is given up. An import brings a run and
// its pages in any order, so they may still arrive.
const importWait = time.Minute

// adoptAtOnce is how many sleeping runs are read without releasing term.mu.
const adoptAtOnce = 64

// inFlightIndex is what the term has read of the cache's entries in flight, which are the unfinished runs and their
// pages.
type inFlightIndex struct {
	cursor    cachetypes.FlightCursor
	pages     map[string]map[string]bool // the keys of the pinned pages, by the key of their run
	toRecheck map[string]bool            // keys of runs to compare with the cache, even if that reports no change
	lookedAt  time.Time                  // This is when adoptImported last read the changes.
}

// inheritRuns adopts the unfinished runs that the last master has left in the cache. It reads the runs that are awake
// first, and lets the term begin its work. Then it reads the other runs in batches. It locks mu.
func (t *term) inheritRuns() {
	t.mu.Lock()
	all := t.readChanges()
	t.adoptAll(t.store.awakeKeys())
	t.mu.Unlock()
	t.loaded.Store(true)

	for keys := range slices.Chunk(all, adoptAtOnce) {
		t.mu.Lock()
		t.adoptAll(keys)
		t.mu.Unlock()
	}

	t.reconcile()

	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.allRead)
	t.passTurns()
}

// awakeKeys returns the keys of the runs in flight that neither sleep nor wait behind another run.
func (s store) awakeKeys() (keys []string) {
	now := time.Now().UnixMilli()
	waits := func(value []byte) bool {
		header, _, _ := bytes.Cut(codec.FlowPayload(value), []byte("\n"))
		return wakeOf(header) > now || bytes.Contains(header, []byte(`behind":true`))
	}
	s.named.WalkInFlightExcept("", waits, func(e *cachetypes.Entry) bool {
		if key, page := ownerOf(e.Key); key != "" && page == "" {
			keys = append(keys, key)
		}
		return true
	})
	return keys
}

// wakeOf returns Header.Wake from the payload of a stored run. It searches the text, which is much faster than decoding
// the header. The result may be wrong for a payload that no engine wrote. That does no harm, because it only decides
// how soon a new master reads the run.
func wakeOf(payload []byte) int64 {
	line, _, _ := bytes.Cut(payload, []byte("\n"))
	_, rest, ok := bytes.Cut(line, []byte(`,"wake":`))
	if !ok {
		return 0
	}
	wake, _ := strconv.ParseInt(string(rest[:max(0, bytes.IndexAny(rest, ",}"))]), 10, 64)
	return wake
}

// reconcile adopts the runs that have appeared in the cache, and forgets those that were removed from it. It locks mu.
func (t *term) reconcile() {
	t.mu.Lock()
	defer t.mu.Unlock()

	arrived := t.readChanges()
	unsure := t.inFlight.toRecheck
	t.inFlight.toRecheck = map[string]bool{}

	for key := range unsure {
		e, exists := t.store.named.Message(key)
		switch r := t.runs[key]; {
		case t.ctx.Err() != nil:
			return
		case r == nil && e.InFlight:
			arrived = append(arrived, key)
		case r != nil && !exists:
			t.forget(r)
		case r != nil && !e.InFlight && r.isSupersededBy(e.N):
			t.adoptEnd(r)
		// The run has ended. Either its end is about to be committed, or the run may be evicted.
		case r != nil && !e.InFlight:
			t.inFlight.toRecheck[key] = true
		}
		t.releasePages(key)
	}
	t.adoptAll(arrived)
}

// isSupersededBy reports whether log record n is newer than the run's last write, and the run has no unsaved changes.
func (r *run) isSupersededBy(n uint64) bool { return !r.dirty && n > r.saved.N }

// adoptEnd removes a run from the term, because the cache has adopted its end from the other side of a split.
func (t *term) adoptEnd(r *run) {
	rec, _ := t.store.load(r.key)
	hasEnded := rec != nil && !rec.pinned()
	if !hasEnded || (r.parent != "" && t.reportEnd(rec) != nil) {
		t.inFlight.toRecheck[r.key] = true
		return
	}

	if r.end != nil && r.end.outcome.State == "" {
		r.end.outcome = rec.outcome()
		close(r.end.committed)
	}
	r.parent = ""
	t.forget(r)
}

// adoptImported adopts the runs that have appeared in the cache since the last reconcile, so that a start right after
// an import does not overtake them. It looks at most once in a tick, because each look reads all uncommitted changes.
func (t *term) adoptImported() {
	if time.Since(t.inFlight.lookedAt) >= tickEvery {
		t.inFlight.lookedAt = time.Now()
		t.adoptAll(t.readChanges())
	}
}

// readChanges reads which entries in flight have changed since the last call, and updates t.inFlight. It returns the
// keys of the runs in flight that are not in t.runs.
func (t *term) readChanges() (arrived []string) {
	f := &t.inFlight
	changes := t.store.named.FlightChanges(&f.cursor)

	// A complete list names all entries in flight, and not only the changes. So rebuild the index, and look for runs
	// that have vanished.
	if changes.Complete {
		clear(f.pages)
		for key := range t.runs {
			if !t.store.has(key) {
				f.toRecheck[key] = true
			}
		}
	}

	for _, stored := range changes.Ended {
		if key, page := ownerOf(stored); page != "" {
			delete(f.pages[key], page)
			if len(f.pages[key]) == 0 {
				delete(f.pages, key)
			}
		} else if t.runs[key] != nil || f.pages[key] != nil {
			f.toRecheck[key] = true
		}
	}

	for _, stored := range changes.InFlight {
		if key, page := ownerOf(stored); page != "" {
			if f.pages[key] == nil {
				f.pages[key] = map[string]bool{}
			}
			f.pages[key][page] = true
			f.toRecheck[key] = true
		} else if key != "" && t.runs[key] == nil {
			arrived = append(arrived, key)
		}
	}
	return arrived
}

// ownerOf returns the key of the run to which an entry of the cache belongs, or "". If the entry is a page, it also
// returns the page's id.
func ownerOf(stored string) (key, page string) {
	id, _, _ := strings.Cut(stored, "\x1f") // the cache adds a suffix if a map has an entry with the same key
	switch {
	case strings.HasPrefix(id, codec.RunPrefix):
		return id, ""
	case codec.IsNoteKey(id):
		_, name, _ := strings.Cut(id[len(codec.NotePrefix):], "/")
		return codec.RunPrefix + name, id
	}
	return "", ""
}

// releasePages lets the cache evict the journal pages of a run that has ended or is gone. A master normally does that
// when the run ends, but it can die before it gets there.
func (t *term) releasePages(key string) {
	if t.runs[key] != nil || t.inFlight.pages[key] == nil {
		return
	}

	t.inFlight.toRecheck[key] = true // until the cache reports that the pages have ended
	if rec, err := t.store.load(key); err == nil && (rec == nil || !rec.pinned()) {
		for page := range t.inFlight.pages[key] {
			_ = t.store.pin(page, false)
		}
	}
}

// adoptAll adds the stored runs with these keys to the term and to their queues, the oldest first. It skips those that
// the term has already.
func (t *term) adoptAll(keys []string) {
	type found struct {
		*run
		created int64
		resumed bool
	}

	all := make([]found, 0, len(keys))
	for _, key := range keys {
		if t.runs[key] != nil {
			continue
		}
		if r, h := t.adopt(key); r == nil {
			t.inFlight.toRecheck[key] = true
		} else if !r.ended && !r.isBehind() {
			all = append(all, found{r, h.Created, h.Open || r.wake > 0})
		}
	}

	slices.SortFunc(all, func(a, b found) int {
		return cmp.Or(cmp.Compare(a.created, b.created), strings.Compare(a.key, b.key))
	})

	for _, f := range all {
		t.enqueue(f.run, f.resumed, f.wake)
	}
}

// adopt adds a stored run to the term, but to no queue. It returns nil unless the cache has the run, and the run is
// running or given up.
func (t *term) adopt(key string) (*run, *Header) {
	if t.ctx.Err() != nil {
		return nil, nil
	}
	rec, _ := t.store.load(key)
	if rec == nil || !rec.pinned() {
		return nil, nil
	}

	r := t.addRun(key)
	t.noteStored(r, rec)
	t.adoptKeptTurns(r)
	if len(rec.WaitsFor) > 0 {
		t.deferRun(r, &rec.Header)
		t.deferred.due = append(t.deferred.due, r)
	} else {
		t.joinLane(r, &rec.Header)
	}

	// An import may still bring the runs that are ahead of this one. For those of another master, the term pauses.
	if r.isBehind() && t.knowsAllRuns() && !rec.Message.Diverged {
		r.lane.pausedUntil = time.Now().Add(importWait)
	}
	if rec.Parent {
		t.parentsToCheck = append(t.parentsToCheck, parentToCheck{key, time.Now()})
	}

	// If the record still has an open attempt, that attempt was interrupted, and counts as one more crash.
	r.wake = rec.Wake
	r.crashes = rec.Crashes
	if rec.Open {
		r.crashes++
	}
	if rec.isUncounted {
		for _, e := range rec.OpenSteps() {
			t.countStep(key, e)
		}
	}

	for n := 1; n <= rec.Pages; n++ { // an import brings a run and its pages in any order
		if page := pageKey(key, n); !t.store.has(page) {
			r.wake = max(r.wake, time.Now().Add(importWait).UnixMilli())
		} else if !t.inFlight.pages[key][page] {
			_ = t.store.pin(page, true) // without room the page stays unpinned
		}
	}

	if rec.State == flowapi.GivenUp {
		t.markEnded(r)
	}
	return r, &rec.Header
}

// find returns the run with this key, or nil. It adopts a run that the term has not read yet, because a signal or a
// cancel has to wake such a run too. It begins no attempt, so the records that its caller has loaded stay valid.
func (t *term) find(key string) *run {
	r := t.runs[key]
	if r == nil {
		r, _ = t.adopt(key)
		if r != nil && !r.ended {
			t.sleep(r, r.wake)
		}
	}
	return r
}
