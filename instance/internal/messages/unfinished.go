package messages

import (
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// classify returns what this instance knows about a message, and what is wrong with it. For the run of a
// workflow both results are empty, because its state says whether it needs an operator.
func (a *API) classify(m *kinds.Entry) (stuck.Message, stuck.Verdict) {
	return a.classifyWith(a.cfg.Notices, m)
}

// consumers has what the consumers of each workflow have reported; see [notices.Source].
type consumers interface {
	Redelivery(workflow string) time.Duration
	ConsumesFolder(workflow string) bool
}

// classifyWith is like classify with the given reports. The Sweeper keeps verdicts, so each fact that this function
// reads outside the entry has to be covered by premises or by mayRest.
func (a *API) classifyWith(reports consumers, m *kinds.Entry) (stuck.Message, stuck.Verdict) {
	if !m.IsMessage() {
		return stuck.Message{}, stuck.Verdict{}
	}

	e := &m.Cached
	known := stuck.Message{Record: m.Record(), InFlight: e.InFlight}
	known.Age = e.Age + a.clockOffset
	known.Diverged = e.Orphan != nil

	// For a message in flight, the age counts from its last real change, and not from a write for housekeeping.
	if e.InFlight {
		known.Age = known.Rest()
	} else if known.NeedsCheck() {
		known.Acknowledged = a.cfg.Ledger.IsAcknowledged(m.Workflow, e.N)
	}

	if e.InFlight && a.cfg.Leads() {
		known.Runs = a.cfg.Mirror.Runs(m.ID)
	} else if e.InFlight {
		runs, isConfirmed := a.runsOnMaster(m, known.Open)
		known.OnSlave = true
		known.Runs = runs
		known.Unconfirmed = runs && !isConfirmed
		reports = a.cfg.MasterConsumers()
	}

	if e.InFlight && m.IsDelivery() && !known.Runs {
		if known.Origin() == record.FromBroker {
			known.Redelivery = reports.Redelivery(m.Workflow)
		}

		isReopened := known.Since == 0
		known.Queued = isReopened && reports.ConsumesFolder(m.Workflow)
	}

	if e.InFlight && !known.Runs && !m.IsDelivery() {
		known.InDoubt = a.isInDoubt(e)
	}
	verdict := stuck.Classify(&known, a.now())
	return known, verdict
}

func (a *API) now() time.Time { return time.Now().Add(a.clockOffset) }

// isInDoubt reports whether a message may have been published. It is for the messages whose steps the service only
// reports through hooks, without Deliver.
func (a *API) isInDoubt(e *cache.Entry) bool {
	versions := []cache.Entry{*e}
	if e.Orphan != nil { // what a deposed master has begun to publish is in its own version of the entry
		versions = append(versions, a.entries.OrphansOf(e.Key)...)
	}

	return slices.ContainsFunc(versions, func(v cache.Entry) bool {
		if len(v.Value) == 0 { // A full cache has evicted what the deposed master had begun.
			return true
		}

		entry := cacheentry.DescribeEntry(v.Key, v.Value, v.InFlight)
		entry.Parcels = nil // a part with an id of its own that has not begun is not in doubt
		entry.Advise(false)
		entry.DoubtBefore(a.cfg.TrustedSince())
		return entry.Todo == admin.TodoCheck
	})
}

// LooseEnds returns the findings about the deliveries that have a loose end: they are no longer in flight, but may be
// half done. Their records may have been evicted.
func (a *API) LooseEnds() stuck.Findings {
	report := stuck.Report{}
	now := a.now()

	for _, e := range a.cfg.Ledger.LooseEnds() {
		var m stuck.Message
		m.Key = e.Key
		m.Workflow = e.Workflow
		m.Loose = e.Loose
		m.Age = now.Sub(e.At)
		for _, t := range stuck.Classify(&m, now).Troubles {
			t.Loose = e
			t.Doubt = e.Doubt
			report.Add(t)
		}
	}
	return report.Findings(a.cfg.Target)
}

// FindLooseEnds lets a new master find the deliveries of earlier terms that have ended half done, or whose effects are
// in doubt. No delivery waits for it.
func (a *API) FindLooseEnds(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if a.cfg.Cache.AwaitSlaves(ctx) == nil { // until then, the last writes of the previous master may be hidden
		a.cfg.Ledger.Search()
	}
}

// mayBeUnfinished is a quick test that is true for each message for which [stuck.Classify] may find something wrong.
// Its result does not change with time.
func (*API) mayBeUnfinished(m *kinds.Entry) bool {
	if !m.IsDelivery() {
		return m.Cached.InFlight && m.IsMessage()
	}

	stage := m.Stage()
	hasFailed := !stage.IsInFlight() && stage != record.StageDone
	mayKeepFailing := hasFailed && m.Attempts >= stuck.StallTries
	mayStall := m.Cached.InFlight || mayKeepFailing
	isDropped := m.Error != "" && codec.IsDropped(m.Cached.Value)
	return mayStall || isDropped || m.HasLooseEnd()
}

// troubles returns what is wrong with a message, the most severe first.
func (a *API) troubles(m *kinds.Entry) []stuck.Trouble {
	if !a.mayBeUnfinished(m) {
		return nil
	}
	_, v := a.classify(m)
	return v.Troubles
}
