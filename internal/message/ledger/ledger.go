// Package ledger is the state machine of a message. It records deliveries with their effects, and reported messages
// with their producers (report*.go), and decides which may run. Each message has one [record.Record]. While an attempt
// is in progress, the ledger owns that record, and otherwise the [Store] does.
//
// The ledger never runs a handler, because the source of a message decides when to deliver it again.
//
// Start reading at record/stage.go, which has the life of a message, and at [Session.Apply]. testdata/rules states each
// rule with an example. An embedded program calls its session directly, and any other sends the calls as lines of the
// stream of steps (remote.go).
package ledger

import (
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/failure"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Errors of the calls, and of the operator's changes.
var (
	// ErrNotMaster has the text of cache.ErrNotMaster, so errors.Is also matches that error.
	ErrNotMaster error = failure.Stored("cache: this instance is not the master")

	ErrStopping = errors.New(codec.Word(record.Refused, ""))
	ErrBusy     = errors.New("a delivery of the message is in progress")
	ErrDone     = errors.New("the message is done")
	ErrNotEnded = errors.New("the message has not ended")
	ErrRun      = errors.New("mirror: the message is a run of a workflow, which resumes by itself")

	// ErrUnreplicated is wrapped by the error of a [Store] that has saved a record, but can never commit it.
	ErrUnreplicated = errors.New("the settings of the cache switch its replication off")
)

// Store keeps the records.
type Store interface {
	// The lock guards the ledger, so that other writers of the store can exclude it. The ledger holds the lock while it
	// calls Load, Peek, Save and Remove.
	sync.Locker
	// Load returns the record with this key. The result has StageNew if there is none.
	Load(key string) record.Record
	// Peek is like Load, but does not delay the eviction of the record. The result must not be saved.
	Peek(key string) record.Record
	// Save writes a record, and waits for nothing.
	Save(r *record.Record) error
	// Remove removes a record if it exists. It does not wait for the commit.
	Remove(key string)

	// Commit returns nil only if all records are committed, also those that were only read. It limits its own wait.
	Commit() error
	// TryCommit is like Commit, but gives up sooner, for a caller that goes on in any case.
	TryCommit()
	// Lease returns for how long this instance is sure to stay master.
	Lease() time.Duration
	// InFlight returns the records of a workflow that are in flight.
	InFlight(workflow string) iter.Seq[record.Record]
	// Suspects returns the keys of all messages that have a [record.Concern], and perhaps of others. isComplete is
	// false if the store may still hide the last writes of the previous master. It is called without the lock.
	Suspects(onlyInFlight bool) (keys []string, isComplete bool)
	// Finished visits a page of the records of deliveries that are not in flight, and have at least size bytes. Pass
	// "" for the first page, and then next, which is "" after the last.
	Finished(size int, from string, visit func(*record.Record)) (next string)
	// Limits returns how many finished records the store keeps, and how much memory the bodies of their replies may
	// take. It may be called with or without the lock, like Lease.
	Limits() Limits
	// Warning returns what a program should log about the store, or "".
	Warning() string
}

// FullStore is a [Store] with all its optional interfaces. The ledger silently does without one that a store lacks, so
// the store of an instance asserts FullStore. Only the stores in memory, for tests, leave some out.
type FullStore interface {
	Store
	Acknowledger
	Agenda
	Archive
	Contested
	Delaying
	DeposedStore
	Limited
	Notifier
	Replicated
}

// Ledger decides which deliveries and effects may run. Its methods are safe for concurrent use.
type Ledger struct {
	store      Store
	term       atomic.Uint64 // changes when a term begins or ends, and is odd during one
	committing atomic.Int32  // how many answers to deliveries wait for a commit
	index      index         // the messages that need an operator
	// searching is held during a search of the whole store. searchedInFlight is the term of the last other search.
	searching        sync.Mutex
	searchedInFlight atomic.Uint64
	// archive is the store as an Archive, or nil if the store evicts nothing.
	archive Archive
	// sharedWithSlaves says that an embedded program uses the ledger also while its instance is not master.
	sharedWithSlaves atomic.Bool
	// hasPromised says that the list promised is not empty, so that other writers rarely need the lock.
	hasPromised atomic.Bool
	// rehearses says that each delivery is asked to rehearse a takeover.
	rehearses atomic.Bool
	// hasQuorum says that a commit needs a quorum; see [Ledger.SetQuorum].
	hasQuorum atomic.Bool
	// committingReports is like committing for reported messages.
	committingReports atomic.Int32
	producerWaits     producerWaits
	// undeclared has the result of [Ledger.UndeclaredWorkflows].
	undeclared atomic.Value
	// stopsWorkload is the argument of [Ledger.SetStopCheck]. It may be nil.
	stopsWorkload func() bool
	// counter is the argument of [Ledger.SetCounter].
	counter meter.Counter
	// termEnds is the argument of [Ledger.SetTermEnds].
	termEnds codec.TermEnds

	// The lock of the store guards the fields below, the sessions and the reservations.
	cluster      string
	target       shell.Target            // the cluster on which the commands in errors act
	reservations map[string]*reservation // the deliveries in progress, by the key of their record
	resumers     map[string]int          // how many sessions run Resume for each workflow
	stopping     bool                    // whether a planned stop has begun
	unsaved      []delayedSave           // the changes that saveSoon has delayed, the oldest first
	promised     []*reservation          // those among them for which promiseRoom was true
	isSaveTimed  bool                    // whether a timer will call saveDue
	room         room                    // the bodies of replies and the failed records that may be dropped first
	endedUnseen  map[string]uint64       // by key, the term in which Resume has ended an unseen message
	// countedInherited has the keys of the messages whose interruption by the last term this term has counted.
	countedInherited map[string]bool
	// puts counts the puts of a user's entries that are in progress, by their key.
	puts map[string]int
	// unwrittenReports counts the new reported messages that wait for the timer of saveSoon.
	unwrittenReports int

	// stopBegan is when the planned stop began. For the duration grace after that, the deliveries of workflows with
	// profiler.Graceful may still begin effects.
	stopBegan time.Time
	grace     time.Duration
	// commandSignalledBy is the time by which the supervised command will have received the planned stop's signal.
	commandSignalledBy time.Time
	// isSignalAwaited says that a refused delivery waits for that signal.
	isSignalAwaited bool
	// unrecordedWork counts the calls of call.Work that have not ended, such as requests without an idempotency key.
	// The stop waits for them until awaitWorkUntil.
	unrecordedWork int
	awaitWorkUntil time.Time
}

// New returns a Ledger whose first term has begun.
func New(s Store) *Ledger {
	l := &Ledger{store: s, reservations: map[string]*reservation{}, resumers: map[string]int{}}
	l.puts = map[string]int{}
	l.countedInherited = map[string]bool{}
	l.counter = meter.Discard{}
	l.archive, _ = s.(Archive)
	l.term.Store(1)
	return l
}

// SetCluster sets the name of the cluster, and the target of the commands in errors.
func (l *Ledger) SetCluster(name string, target shell.Target) {
	l.store.Lock()
	defer l.store.Unlock()
	l.cluster = name
	l.target = target
}

// Cluster returns the name of the cluster.
func (l *Ledger) Cluster() string {
	l.store.Lock()
	defer l.store.Unlock()
	return l.cluster
}

// Open begins a term, and ends the one before.
func (l *Ledger) Open() {
	l.End()
	l.store.Lock()
	defer l.store.Unlock()

	l.stopping = false
	l.isSignalAwaited = false
	l.room = room{}
	clear(l.countedInherited)
	l.index.reset()
	l.term.Or(1) // an odd number means that a term is in progress
}

// End ends the term, and interrupts its deliveries. Their messages stay in flight.
func (l *Ledger) End() {
	l.store.Lock()
	defer l.store.Unlock()

	l.saveAll()
	// Rounds up to an even number, which means that no term is in progress.
	l.term.Store((l.term.Load() + 1) &^ 1)
	for _, r := range l.reservations {
		r.interrupt(ErrNotMaster)
	}
	clear(l.reservations)
	l.setUndeclared(nil)
}

// leaseLeft returns for how long the given term is sure to last, or 0 if this instance is not master in that term.
func (l *Ledger) leaseLeft(term uint64) time.Duration {
	if term%2 == 0 || l.term.Load() != term {
		return 0
	}
	return max(0, l.store.Lease())
}

// ShareWithSlaves records that an embedded program uses its profiler also while its instance is not master.
func (l *Ledger) ShareWithSlaves() { l.sharedWithSlaves.Store(true) }

// IsOnSlave reports whether [Ledger.ShareWithSlaves] was called, and the instance is not master now.
func (s *Session) IsOnSlave() bool {
	return s.ledger.sharedWithSlaves.Load() && s.ledger.leaseLeft(s.ledger.term.Load()) == 0
}

// Holds reports whether an attempt of the message with this key is in progress. The caller holds the store's lock.
func (l *Ledger) Holds(key string) bool { return l.reservations[key] != nil }

// CountReported returns how many reported messages are in progress. The caller holds the store's lock.
func (l *Ledger) CountReported() (n int) {
	for _, r := range l.reservations {
		if r.report != nil {
			n++
		}
	}
	return n
}

// Delivers reports whether a delivery of the message with this id is in progress in the workflow.
func (l *Ledger) Delivers(workflow, id string) bool {
	l.store.Lock()
	defer l.store.Unlock()

	isReservedAt := func(key string) bool {
		r := l.reservations[key]
		isDelivery := r != nil && r.Kind == record.Delivery
		return isDelivery && r.Workflow == workflow && r.ID == id
	}
	return len(l.reservations) > 0 && (isReservedAt(id) || isReservedAt(codec.SecondKey(workflow, id)))
}

// load returns the record with this key. If a delivery is in progress, its reservation has the newest version.
func (l *Ledger) load(key string) record.Record {
	if r := l.reservations[key]; r != nil {
		return *r.current()
	}

	r := l.store.Load(key)
	if r.Stage() == record.StageNew && l.puts[key] > 0 {
		return record.New(record.UsersEntry, key, "", record.StageActive)
	}
	return r
}

var errKeysTaken = errors.New("messages of other workflows have both keys that this id can be stored under")

// find returns the record of a message, which has StageNew if there is none. A record is normally stored under the
// message's id. It is stored under "ID (WORKFLOW)", see [codec.SecondKey], if another workflow has used that id first,
// or if the id itself has that form.
func (l *Ledger) find(workflow, id string) (record.Record, error) {
	var first record.Record
	ambiguous := codec.IsLikeSecondKey(workflow, id)
	if !ambiguous {
		first = l.load(id)
		if first.Workflow == workflow && first.Stage() != record.StageNew {
			return first, nil
		}
	}

	second := l.load(codec.SecondKey(workflow, id))
	switch {
	case second.Workflow == workflow && second.Stage() != record.StageNew:
		return second, nil
	case first.IsDoneBy(workflow): // the record under the id says that this workflow has completed it too
		done := record.New(record.Delivery, second.Key, workflow, record.StageDone)
		done.ID = id
		done.Stamp = first.Stamp
		return done, nil
	case first.Stage() == record.StageNew && !ambiguous:
		return record.Record{Key: id, ID: id, Workflow: workflow}, nil
	case second.Stage() == record.StageNew:
		return record.Record{Key: second.Key, ID: id, Workflow: workflow}, nil
	}
	return record.Record{}, errKeysTaken
}

// Completed reports whether the workflow has completed the message with this id.
func (l *Ledger) Completed(workflow, id string) bool {
	l.store.Lock()
	defer l.store.Unlock()
	r, err := l.find(workflow, id)
	return err == nil && r.Stage() == record.StageDone
}

// hasResumer reports whether a program's Resume will retry the message. Resume skips the messages that an adapter's
// source retries.
func (l *Ledger) hasResumer(r *record.Record) bool {
	return r.Source == "" && l.resumers[r.Workflow] > 0
}

// save writes the record of a delivery in progress to the store, and keeps the error for ensureSaved.
func (l *Ledger) save(r *reservation) error {
	r.unsaved = false
	l.countAsWritten(r)
	r.HasNewOutcome = r.unsavedEffect != ""
	r.saveErr = l.store.Save(r.current())
	r.Overdraws = false // promiseRoom permits that for one write.
	if r.saveErr == nil {
		r.unsavedEffect = ""
	}
	return r.saveErr
}

// ensureSaved returns nil only if the store has the present state of a record. It locks the store.
func (l *Ledger) ensureSaved(r *reservation) error {
	l.store.Lock()
	defer l.store.Unlock()
	switch {
	case l.reservations[r.Key] != r:
		return errNoDelivery
	case r.unsaved:
		return l.save(r)
	}
	return r.saveErr
}

// saveIdle writes the record of a message that nobody is processing, and updates the index.
func (l *Ledger) saveIdle(r *record.Record) error {
	if err := l.store.Save(r); err != nil {
		return err
	}

	l.index.update(r, 0)
	return nil
}
