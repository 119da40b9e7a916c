package runs

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

const (
	tickEvery      = 100 * time.Millisecond // how often schedules are checked, and steps in progress are stored
	reconcileEvery = 3 * time.Second        // how often the known runs are compared with the cache
)

// term has the unfinished runs during one term of this instance as master. Its methods expect that the caller holds mu,
// unless their comment says that they lock it.
type term struct {
	cfg          *Config
	store        store
	amender      cachetypes.Amender
	ctx          context.Context // ends with the term
	cancel       context.CancelFunc
	loaded       atomic.Bool   // whether the inherited runs are known, except for the sleeping ones
	allRead      chan struct{} // The channel is closed once all inherited runs are known.
	draining     atomic.Bool
	resumedPhase atomic.Uint64         // the cache's phase after the last pause whose runs the term has read
	hasWorkflow  chan struct{}         // closed once the term has a workflow, so that it needs ticks
	noteWorkflow func()                // closes hasWorkflow; safe to call again
	stalled      atomic.Pointer[stall] // why commits fail; nil if the last one succeeded
	committing   atomic.Int32          // how many changes of runs wait for their commit

	mu    sync.Mutex      // guards the fields below, and all that they point to
	runs  map[string]*run // by key
	ended map[string]*run // the runs that were given up, or whose end is not committed yet

	inFlight inFlightIndex
	queues   map[string]*queue
	turns    turns
	cycles   []cycle // These are the deadlocks that the last search has found; see order_cycles.go.
	deferred deferredRuns

	attempts     map[string]*attempt
	lateAttempts map[string]*attempt // by id: the attempts whose runs have ended while a step was in progress
	suspect      *attempt            // the one attempt in progress whose run may be killing its process

	asleep     sleepers
	memoryLine memoryLine

	bytes int // the sum of run.bytes over runs

	// uncommittedEnds are saved, and wait for their commit. commitEnds runs while there are any.
	uncommittedEnds []uncommittedEnd

	lastSaved cachetypes.Pos // the position of the last write of any run

	spans          spans
	parentsToCheck []parentToCheck // the parents whose children have yet to be checked, the oldest first
}

// run is a run that has not ended, or was given up.
type run struct {
	key   string
	queue *queue

	rec   *Record        // nil if the cache has it and no attempt needs it, so that waiting runs take little memory
	dirty bool           // whether rec has changes that the cache lacks
	saved cachetypes.Pos // the position in the cache's log of its last write in this term

	crashes    int   // the value that Header.Crashes will have at the next attempt
	created    int64 // a copy of Header.Created
	bytes      int   // roughly its size in the cache
	inputBytes int   // the bytes of its input, or 0 until it has had an attempt in this term

	wake      int64       // when it enters its queue, while it is among term.asleep
	heapPlace int         // its place in term.asleep from 1, or else 0
	member    *lineMember // nil unless it is in term.memoryLine

	lane      *lane  // The lane is nil without an order key, and stays set after the run has left it.
	place     uint64 // This is a copy of Header.Place.
	laneIndex int    // This is its position in lane.behind from 1, or else 0.
	hasKey    bool   // This is true once the run has been counted in queue.keyed.
	keeps     []Turn // This is a copy of Header.Keeps.

	isDeferred bool     // A retry has resumed the run, but it is in no lane or queue yet.
	waitsFor   []string // This is a copy of Header.WaitsFor.

	attempt *attempt
	ended   bool
	parent  string // the key of its parent, from when the run is stored until the parent has received its end
	removed bool   // the cache has lost the run, so it must not be written again

	end  *end
	span span
}

func (r *run) id() string { return r.key[len(codec.RunPrefix)+len(r.queue.name)+1:] }

// isGivenUp reports whether a run was given up. One that has ended without r.end was inherited in that state.
func (r *run) isGivenUp() bool {
	return r.ended && (r.end == nil || r.end.outcome.State == flowapi.GivenUp)
}

// stall is a period in which commits fail.
type stall struct {
	since time.Time
	err   error
}

func newTerm(cfg *Config, s store) *term {
	t := &term{
		cfg:          cfg,
		store:        s,
		amender:      s.named.Amender(),
		hasWorkflow:  make(chan struct{}),
		runs:         map[string]*run{},
		ended:        map[string]*run{},
		inFlight:     inFlightIndex{pages: map[string]map[string]bool{}, toRecheck: map[string]bool{}},
		queues:       map[string]*queue{},
		allRead:      make(chan struct{}),
		turns:        turns{delayed: map[*lane]bool{}},
		deferred:     newDeferredRuns(),
		attempts:     map[string]*attempt{},
		lateAttempts: map[string]*attempt{},
		spans:        newSpans(cfg.Spans, cfg.Counter),
	}

	t.resumedPhase.Store(t.amender.PausePhase() &^ 1) // This rounds down to an even number.
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.noteWorkflow = sync.OnceFunc(func() { close(t.hasWorkflow) })
	return t
}

// run reads the inherited runs, and then does the periodic work until the term ends. It locks mu.
func (t *term) run() {
	t.inheritRuns()
	t.adoptSchedules()
	go t.watchCycles()

	for reconciled := time.Now(); t.awaitTick(); {
		t.resumeAfterPause()
		t.tick()
		if time.Since(reconciled) > reconcileEvery {
			t.reconcile()
			reconciled = time.Now()
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range t.attempts {
		t.releaseAttempt(a)
	}
	for _, a := range t.lateAttempts {
		t.dropLate(a)
	}
	for _, r := range t.runs {
		r.span.end("mastership has ended")
	}
	for t.asleep.Len() > 0 {
		t.asleep.Pop()
	}
	t.memoryLine = memoryLine{}
	clear(t.runs)
	clear(t.ended)
	clear(t.inFlight.pages)
	clear(t.queues)
	clear(t.turns.delayed)
	t.turns.vacant = nil
	t.deferred = newDeferredRuns()
}

// awaitTick waits for the next tick, and returns false if the term has ended. While the term has no workflow, a tick
// comes only when reconcile is due.
func (t *term) awaitTick() bool {
	select {
	case <-t.hasWorkflow:
	case <-t.ctx.Done():
	case <-time.After(reconcileEvery):
	}
	return timing.Sleep(t.ctx, tickEvery)
}

// tick does the periodic work of the term. It locks mu.
func (t *term) tick() {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, a := range t.attempts {
		a.wakeBranches(time.Now().UnixMilli())
		_ = t.save(a.run) // the next commit tries again
	}

	for _, q := range t.queues {
		if q.len() == 0 || q.active == 0 {
			q.lastProgress = time.Now()
		}
		t.startDue(q, time.Now().Round(0)) // without the monotonic reading, so that setting the clock has an effect
	}

	t.checkParents()
	t.reviewDelayedLanes()
	t.passTurns()
	t.reviewLine()
	t.dispatchAll()
}

// noteStored copies to a run those facts of its record that are needed while the record is not loaded.
func (t *term) noteStored(r *run, rec *Record) {
	r.created = rec.Created
	r.keeps = rec.Keeps
	if t.runs[r.key] == r {
		bytes := runOverhead + len(r.key) + rec.Paged + len(rec.tail)
		t.bytes += bytes - r.bytes
		r.bytes = bytes
	}
	if !rec.Child || rec.Reported {
		r.parent = ""
	} else if r.parent == "" {
		r.parent = t.store.parent(rec)
	}
}

// addRun creates the in-memory state of a run, and replaces any with the same key.
func (t *term) addRun(key string) *run {
	r := &run{key: key, queue: t.queue(runOf(key).Workflow)}
	t.drop(key)
	t.runs[key] = r
	r.queue.runs++
	return r
}

// drop removes the run with this key from the term, if the term has it.
func (t *term) drop(key string) {
	if r := t.runs[key]; r != nil {
		r.queue.runs--
		t.bytes -= r.bytes
		t.asleep.remove(r)
		if r.hasKey {
			r.queue.keyed--
			t.leaveLane(r)
			t.reviewWaiting(key)
		}
		delete(t.runs, key)
		delete(t.ended, key)
	}
}

// markEnded records in memory that a run has ended or was given up.
func (t *term) markEnded(r *run) {
	t.asleep.remove(r)
	r.ended = true
	if t.runs[r.key] == r {
		t.ended[r.key] = r
	}
}

// tally has the numbers of a workflow's runs that go on, and that were given up.
type tally struct{ open, givenUp int }

// tallies returns the tally of each workflow, without looking at the runs that go on.
func (t *term) tallies() map[string]tally {
	all := map[string]tally{}
	for name, q := range t.queues {
		all[name] = tally{open: q.runs}
	}

	// Move the runs that have ended out of the open ones.
	for _, r := range t.ended {
		c := all[r.queue.name]
		c.open--
		if r.isGivenUp() {
			c.givenUp++
		}
		all[r.queue.name] = c
	}
	return all
}

// forget removes a run that the cache no longer has. It cancels the run's steps, and informs its parent and the callers
// of Wait.
func (t *term) forget(r *run) {
	r.ended = true
	r.removed = true

	t.cancelSteps(r)
	if a := r.attempt; a != nil {
		t.abandon(a)
	}
	r.span.end("the run was removed")

	if parent := r.parent; parent != "" {
		r.parent = ""
		t.reportRemoved(parent, r.key)
	}
	if t.runs[r.key] == r {
		t.drop(r.key)
		t.inFlight.toRecheck[r.key] = true
	}

	if r.end != nil && r.end.outcome.State == "" {
		r.end.outcome = flowapi.Outcome{State: flowapi.Cancelled, Error: "it was removed from the cache"}
		close(r.end.committed)
	}
}

// cancelSteps sends a TaskCancel for each attempt of a run, including those with a step that has outlived the run.
func (t *term) cancelSteps(r *run) {
	for _, a := range append(slices.Collect(maps.Values(t.lateAttempts)), r.attempt) {
		if a != nil && a.run.key == r.key {
			a.worker.post(flowapi.Task{Type: flowapi.TaskCancel, Attempt: a.id})
		}
	}
}

// abandon releases an attempt whose run has ended or was removed, and remembers it if a step is still in progress.
func (t *term) abandon(a *attempt) {
	for _, s := range a.steps {
		if !s.began.IsZero() {
			t.lateAttempts[a.id] = a
		}
	}
	t.releaseAttempt(a)
}

// start stores a new run. It does nothing if the run exists.
func (t *term) start(n flowapi.Run) error {
	if n.OrderKey != "" {
		t.adoptImported()
	}

	if n.Child {
		return t.startChild(n)
	}
	return t.create(n, "")
}

// create stores a new run unless one with its key exists. parent is the key of its parent, or "".
func (t *term) create(n flowapi.Run, parent string) error {
	key := keyOf(n)
	rec, err := t.store.load(key)
	if rec != nil {
		t.spans.skip(n)
	}
	switch {
	case rec != nil && n.Compare && !n.Child:
		return t.store.checkSameInput(rec, n)
	case rec != nil, err != nil:
		return err
	}

	if item, state := t.store.findArchived(key); state != "" {
		t.spans.skip(n)
		return checkSameArchivedInput(item, n)
	}
	return t.overwrite(n, parent)
}

// overwrite stores a new run, replacing any other with its key, and begins or queues its first attempt. parent is the
// key of its parent, or "".
func (t *term) overwrite(n flowapi.Run, parent string) error {
	if err := t.checkDepth("the input", n.Input, parent); err != nil {
		return apierror.New(admin.KindTooLarge, err.Error(), "")
	}
	if err := t.checkHasOrderKey(n); err != nil {
		return err
	}

	// Unfinished runs grow, and none could end in a cache that is full of them. So a new run is refused unless they
	// have room to double. A child is exempt, because it counts as growth of its parent.
	if !n.Child && !t.store.named.CanDouble() {
		return cachetypes.ErrNoMemory
	}
	if err := t.checkLaneRoom(n, parent); err != nil {
		return err
	}

	key := keyOf(n)
	if old := t.runs[key]; old != nil {
		t.forget(old)
	}
	if err := t.checkNoLateStep(key); err != nil {
		return err
	}

	now := time.Now().UnixMilli()
	r := t.addRun(key)
	r.inputBytes = len(n.Input)
	r.rec = &Record{
		Header:  Header{Format: format, State: flowapi.Running, Created: now, ASCIIKeys: true},
		Message: codec.Envelope{ID: key, Workflow: n.Workflow, Instance: t.cfg.Instance, Started: now},
		tail:    make([]byte, 0, len(n.Input)+768), // room for a few steps
	}

	started := Event{Type: EventStarted, Instance: t.cfg.Instance, Value: n.Input, Call: flowapi.Call{Form: n.Form}}
	if n.Child {
		r.rec.Format = formatScopes
		r.rec.Child = true
	} else {
		r.rec.InputDigest = digestInput(n.Input)
	}
	if aliasIn(key) != "" {
		started.Key = parent
	}
	t.record(r, started)

	if n.OrderKey != "" {
		r.rec.OrderKey = n.OrderKey
		t.placeNewRun(r, &r.rec.Header)
	}

	var first *attempt
	isNext := r.queue.len() == 0 && !r.isBehind() && !r.isDeferred
	if w := t.freeWorker(r.queue); w != nil && isNext && t.hasRoom(r, len(n.Input)) {
		first = t.beginAttempt(r, w) // one commit serves the start and the attempt
	}
	if err := t.save(r); err != nil {
		if first != nil {
			t.releaseAttempt(first)
		}
		t.forget(r)
		return err
	}

	t.sharePlace(r)
	if first == nil {
		t.enqueue(r, false, 0)
	}
	return nil
}

// busy reports whether an attempt is in progress. It locks mu.
func (t *term) busy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.attempts) > 0
}
