package messages

import (
	"context"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// CountInterrupted lets a new master count the attempts that the end of the last term has interrupted, even if its
// service has not started. It searches once in each epoch. Only one goroutine may call it.
func (a *API) CountInterrupted(ctx context.Context) {
	epoch := a.cfg.Cache.Pos().Epoch
	if epoch == a.countedEpoch || !a.cfg.Leads() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if a.cfg.Cache.AwaitSlaves(ctx) != nil { // Until then, the last writes of the previous master may be hidden.
		return
	}

	a.countedEpoch = epoch
	hasEnded := func(value []byte) bool { return !codec.Outline(value).Open }
	a.entries.WalkInFlightExcept("", hasEnded, func(e *cache.Entry) bool {
		a.cfg.Ledger.CountInherited(string(codec.ID(e.Value)))
		return true
	})
}

// endedStory returns the history of the message m with the record r. It adds the ends that the story does not store:
// that of an attempt which has succeeded, and that of an interrupted one which no master has changed since. It also
// sets the times of the steps that were cut off. goesOn says that the last attempt is in progress.
func (a *API) endedStory(m *kinds.Entry, r *record.Record, goesOn bool) record.Story {
	story := codec.StoryOf(r)
	if len(story.Attempts) > 0 && story.Last().Ended == 0 {
		switch last := story.Last(); {
		case endsWithLastChange(r):
			last.Ended = m.Updated - r.Rested.Milliseconds()
		case r.Open && !goesOn:
			last.Ended = m.InterruptedAt(m.Cached.Age, a.cfg.TermEnds.Of(&m.Envelope))
		}
	}

	r.Trace.CutOffAll(&story)
	return story
}

// endsWithLastChange reports whether the last change of a message was the end of its last attempt.
func endsWithLastChange(r *record.Record) bool {
	isReportedFailure := r.Kind != record.Delivery && r.Stage() == record.StageFailed && !r.WasDropped()
	return r.Stage() == record.StageDone || isReportedFailure
}

// isProcessing reports whether the master works on a message, or may do so.
func (a *API) isProcessing(m *kinds.Entry, r *record.Record) bool {
	if !r.Open || r.Stage() == record.StageDone {
		return false
	}
	if a.cfg.Leads() {
		return a.cfg.Mirror.Runs(m.ID)
	}

	runs, _ := a.runsOnMaster(m, true)
	return runs
}
