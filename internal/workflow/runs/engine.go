// Package runs is the engine of workflows. It stores each run in the cache, passes it to a program that defines its
// workflow, and decides when a step is tried again. Programs reach it as a [flowapi.Engine], directly or over the
// socket.
//
// Start with record.go, which says what is stored. term.go has the runs of one term, queue.go their order, and
// reserve.go their memory. attempt.go has one call of a workflow's function, replay.go what that call reads from the
// journal, admit.go the beginning of a step, and report.go its end. order.go lets runs with one key take turns.
package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

const (
	pollEvery       = 20 * time.Millisecond // how often a call checks for a change for which there is no notification
	startWait       = 30 * time.Second      // how long Start waits for an election, and for the commit
	replicationWait = 2 * time.Second       // how long Wait on a slave waits for a run that it has not received
)

// Config has what the engine needs of its instance.
type Config struct {
	Cache   Cache
	Entries Entries // the default cache
	// Spec returns the settings of the default cache. It may be nil, which stands for the zero value.
	Spec func() Spec
	// Spans returns the source of the spans of a new term. It may be nil.
	Spans    func() SpanSource
	Counter  meter.Counter  // counts the runs and steps for the profile; may be nil
	TermEnds codec.TermEnds // dates the attempts that the end of a term has interrupted; may be nil
	Instance string         // name of this instance
	Master   func() bool    // reports whether this instance is surely master now
	Other    func() string  // returns the name of the master if that is another instance
	// ReportedBefore returns the ids of the reported messages that have been in progress since before the given time.
	// It may be nil.
	ReportedBefore func(time.Time) []string
	// NotRehearsed logs why a workflow is not rehearsed. It is nil unless the instance rehearses.
	NotRehearsed func(workflow, why string)
	Target       shell.Target         // the cluster on which advised commands act
	Install      finding.Installation // Install says where advised settings are changed.
	Log          zerolog.Logger

	exactPauses bool // In a user's test, the pauses between tries are never spread.
}

// Engine implements [flowapi.Engine]. Open, Drain and End do not block.
type Engine struct {
	cfg     Config
	store   store
	term    atomic.Pointer[term] // the last term, which may have ended; nil before the first
	opening sync.Mutex           // keeps a term from beginning while the cache replaces a run; see split.go
	workers sync.Map             // each *worker by its id
}

// New returns an engine without a term.
func New(cfg Config) *Engine {
	if cfg.Spec == nil {
		cfg.Spec = func() Spec { return Spec{} }
	}

	named := cfg.Entries
	get := func(key string) (codec.Envelope, bool) {
		e, _ := named.Message(key)
		envelope, err := codec.Decode(e.Value) // A missing entry has no value.
		envelope.Diverged = e.Orphan != nil
		return envelope, err == nil
	}

	s := store{named, get, named.Amender().Write, cfg.Cache.HeldOrAlone, cfg.Cache.Archive(), cfg.TermEnds}
	e := &Engine{cfg: cfg, store: s}
	named.Amender().SetOwner(true, runOwner{e})
	return e
}

// Open begins a term. Call it once the cache is writable, and work is allowed.
func (e *Engine) Open() {
	e.opening.Lock()
	defer e.opening.Unlock()

	e.End()
	t := newTerm(&e.cfg, e.store)
	e.term.Store(t)
	go t.run()
}

// Drain begins a planned handover. Steps in progress can complete, and runs can be started, but no step begins.
func (e *Engine) Drain() {
	if t := e.term.Load(); t != nil {
		t.draining.Store(true)
	}
}

// End ends the term.
func (e *Engine) End() {
	if t := e.term.Load(); t != nil {
		t.cancel()
	}
}

// Close ends the term once the work has stopped. It first waits up to the given time for the programs to disconnect, so
// that a planned handover does not count as a crash of the runs that it has interrupted.
func (e *Engine) Close(patience time.Duration) {
	t := e.current()
	for began := time.Now(); t != nil && t.busy() && time.Since(began) < patience; {
		timing.Sleep(t.ctx, time.Millisecond)
	}
	e.End()
}

// current returns this instance's term as master. It returns nil if there is none, if the term has ended, or if it has
// not yet read the inherited runs that are due.
func (e *Engine) current() *term {
	if t := e.term.Load(); t != nil && t.ctx.Err() == nil && t.loaded.Load() {
		return t
	}
	return nil
}

// Leads reports whether this instance is the one that runs the workflows now.
func (e *Engine) Leads() bool {
	t := e.term.Load()
	return t != nil && t.ctx.Err() == nil && e.cfg.Master()
}

// awaitTerm returns the term. It waits while no master is known, because that may become this instance, and while the
// term is paused.
func (e *Engine) awaitTerm(ctx context.Context) (*term, error) {
	for {
		if t := e.current(); t != nil {
			return t, t.awaitResume(ctx)
		}
		if other := e.cfg.Other(); other != "" {
			return nil, apierror.New(admin.KindNotMaster, "this instance is not master, "+other+" is",
				"call it on the master", cachetypes.ErrNotMaster)
		}
		if !timing.Sleep(ctx, pollEvery) {
			return nil, apierror.New(admin.KindNotMaster, "this instance is not master, and no master is known",
				apierror.SeeStatus(e.cfg.Target), errors.Join(cachetypes.ErrNotMaster, ctx.Err()))
		}
	}
}

// writeDelayed runs before a caller's change of a run, which a handler may have derived from the result of an effect.
func (e *Engine) writeDelayed() { e.store.named.Amender().WriteDelayed() }

// Start stores a run unless it exists, and returns once it is committed.
func (e *Engine) Start(ctx context.Context, r flowapi.Run) error {
	if len(r.Input) == 0 {
		r.Input = json.RawMessage("null")
	}
	if err := r.Check(); err != nil {
		return usageError(err)
	}
	if err := flowapi.CheckSize("the input", r.Input); err != nil {
		return apierror.New(admin.KindTooLarge, err.Error(), "")
	}

	if r.Forward {
		return e.commitOnMaster(ctx, request{Start: &r, Compare: r.Compare})
	}

	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	t, err := e.awaitTerm(ctx)
	if err != nil {
		return err
	}

	if err := t.awaitLanes(ctx, r); err != nil {
		return e.cfg.toAPIError(err)
	}

	e.writeDelayed()
	t.mu.Lock()
	err = t.start(r)
	t.mu.Unlock()

	// A run that exists may not be committed either, and a caller that accepts another input relies on that run.
	if err == nil || isDiffers(err) {
		err = cmp.Or(t.commit(ctx, nil), err)
	}
	return e.cfg.toAPIError(err)
}

// Wait returns the state of a run once the run or ctx has ended. It works on a slave too, and across a takeover.
func (e *Engine) Wait(ctx context.Context, r flowapi.Run) (flowapi.Outcome, error) {
	if err := r.Check(); err != nil {
		return flowapi.Outcome{}, usageError(err)
	}

	// The master is notified when the end is committed. A slave polls its copy, less often the longer it has waited.
	key := keyOf(r)
	for began := time.Now(); ; {
		t := e.current()
		if end := t.endOf(key); end != nil {
			select {
			case <-end.committed:
				return end.outcome, nil
			case <-t.ctx.Done():
			case <-ctx.Done():
				return flowapi.Outcome{State: flowapi.Running}, nil
			}
		}

		rec, err := e.store.load(key)
		if rec == nil && err == nil {
			if state := e.store.archivedState(key); state != "" {
				return archivedOutcome(key, state)
			}
		}

		switch {
		case err != nil:
			return flowapi.Outcome{}, e.cfg.toAPIError(err)
		case rec == nil && (t != nil || time.Since(began) > replicationWait):
			return flowapi.Outcome{}, e.store.unknownRunError(key)
		case rec != nil && e.hasEnded(ctx, t, rec):
			return rec.outcome(), nil
		case !timing.Sleep(ctx, min(10*pollEvery, pollEvery+time.Since(began)/10)):
			return flowapi.Outcome{State: flowapi.Running}, nil
		}
	}
}

// hasEnded reports whether a run has ended for certain. A cancel or a give-up can still be lost in a takeover, so it
// counts only once its master has committed it, or a later master has inherited it. t is nil unless this instance is
// master.
func (e *Engine) hasEnded(ctx context.Context, t *term, rec *Record) bool {
	switch {
	case rec.State == flowapi.Running:
		return false
	case rec.Unsure == 0 || rec.Unsure != e.cfg.Cache.Pos().Epoch:
		return true
	}
	return t != nil && t.commit(ctx, nil) == nil
}

// Read returns the record of a run and its journal from this instance's copy. If only the journal cannot be read, it
// returns the record together with the error.
func (e *Engine) Read(r flowapi.Run) (*Record, []Event, error) {
	rec, err := e.store.load(keyOf(r))
	if err != nil {
		return nil, nil, e.cfg.toAPIError(err)
	}
	if rec == nil {
		return nil, nil, e.store.unknownRunError(keyOf(r))
	}
	events, err := e.store.journal(rec)
	return rec, events, err
}

// Runs reports whether the message with this id is a run that this master is still working on, so that it needs no
// operator.
func (e *Engine) Runs(key string) bool {
	t := e.current()
	if t == nil || !strings.HasPrefix(key, codec.RunPrefix) {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.find(key)
	return r != nil && !r.ended
}

// usageError converts an error in a request's arguments to an API error.
func usageError(err error) error { return apierror.New(admin.KindUsage, err.Error(), "") }

// toAPIError converts an error of the cache to an API error with advice.
func (cfg *Config) toAPIError(err error) error {
	switch {
	case err == nil, errors.As(err, new(*admin.Error)):
		return err
	case errors.Is(err, cachetypes.ErrNotMaster), errors.Is(err, cachetypes.ErrClosed):
		return apierror.New(admin.KindNotMaster, "mastership has ended, and the change may not be committed",
			"repeat it on the next master", errors.Join(err, cachetypes.ErrNotMaster))
	case errors.Is(err, cachetypes.ErrNoMemory):
		return apierror.New(admin.KindFull, "the cache has no memory for another run, because unfinished ones need "+
			"room to grow", "try again later, or raise failover.cache.max.bytes", err)
	case errors.Is(err, cachetypes.ErrFull):
		return apierror.New(admin.KindFull, "the cache has no room for another run",
			"try again later, or raise failover.cache.max.in.flight", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return apierror.New(admin.KindTimeout, "the change was not committed in time, but may be later: "+err.Error(),
			"repeat it, and "+apierror.SeeStatus(cfg.Target), err)
	}
	return apierror.New(admin.KindRefused, err.Error(), "", err)
}
