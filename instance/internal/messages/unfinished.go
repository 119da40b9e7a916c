package messages

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// LooseEnds returns the advice about the deliveries that are no longer in flight, but may be half done.
func (a *API) LooseEnds() []admin.Finding {
	all := stalls{}
	for _, e := range a.cfg.Ledger.LooseEnds() {
		if e.Effect == ledger.Exhausted { // the Sweeper reports it as a problem
			continue
		}
		kind := looseEnd
		if e.Effect == ledger.Refused {
			kind = refusedByStop
		}
		all.add(&ledger.Record{Key: e.Key, Workflow: e.Workflow, Step: e.Effect}, kind, e.At)
	}
	return all.findings().Advice
}

// FindLooseEnds lets a new master find the loose ends of earlier terms. No delivery waits for it.
func (a *API) FindLooseEnds(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, readPatience)
	defer cancel()
	if a.cfg.Cache.AwaitSlaves(ctx) == nil { // until then, the last writes of the previous master may be hidden
		a.cfg.Ledger.FindLooseEnds(a.looseKeys)
	}
}

// Acknowledge ends the advice about loose ends, also for later masters. It does nothing on a slave.
func (a *API) Acknowledge() { a.cfg.Ledger.Acknowledge(a.looseKeys) }

// looseKeys yields the keys of the messages that may have a loose end. It decodes no other entry.
func (a *API) looseKeys(yield func(key string) bool) {
	a.named.Walk("", func(e *cache.Entry) bool {
		return !ledger.MayBeLoose(e.Value) || yield(string(mirror.ID(e.Value)))
	})
}

// mayBeUnfinished is a quick test that is true for each message for which isUnfinished is.
func mayBeUnfinished(e *cache.Entry, m *mirror.Message) bool {
	if !m.Delivered() {
		return false
	}
	mayKeepFailing := m.State == mirror.Failed && m.Attempts >= stallTries
	mayStall := e.InFlight || mayKeepFailing
	return mayStall || m.Error == errNotRepeated.Error() || ledger.MayBeLoose(e.Value)
}

// isUnfinished reports whether a delivery owes an undo, or is among those that the status reports.
func (a *API) isUnfinished(e *cache.Entry, m *mirror.Message) bool {
	if !mayBeUnfinished(e, m) {
		return false
	}
	r := m.Record()
	if r.Age = e.Age; !e.InFlight {
		runsAgain := r.State == ledger.StateFailed && !r.Final
		if r.Attempts >= stallTries && runsAgain && keepsComing(&r, e.Age, time.Now()) {
			return true
		}
		wasGivenUp := m.Error == errNotRepeated.Error() && e.Age < leftoverTime
		return r.HasLooseEnd() || wasGivenUp && r.Has(ledger.EffectCompleted)
	}
	runs := r.Open // a slave knows no more than that
	if a.cfg.Runs.Leads() {
		runs = a.cfg.Mirror.Runs(m.ID)
	}
	stalled := stalls{}
	stalled.observe(&r, e.Age, runs, time.Now())
	return len(stalled) > 0 || r.OwedUndo() != "" || r.HasLooseEnd()
}
