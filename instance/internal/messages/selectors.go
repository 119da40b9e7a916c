package messages

import (
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// selector implements one of [delivery.Filters].
type selector struct {
	name string
	// maySelect is a quick test that is true for each message that the filter selects. The summaries store its result,
	// so that must not change with time.
	maySelect func(*cache.Entry, *codec.Envelope) bool
	// selects is the exact test.
	selects func(*API, *cache.Entry, *codec.Envelope) bool
	// maxAge is the age beyond which the filter selects no ended message, or 0.
	maxAge time.Duration
}

// selectors has the implementation of each filter.
var selectors = [len(delivery.Filters)]selector{
	{name: delivery.StateRepeated, maySelect: mayRepeat, selects: (*API).hasRepeated},
	{
		name:      delivery.StateUnfinished,
		maySelect: mayBeUnfinished,
		selects:   (*API).isUnfinished,
		maxAge:    stuck.LeftoverTime,
	},
	{name: delivery.StateInDoubt, maySelect: mayBeInDoubt, selects: (*API).needsCheck},
}

// hasRepeated reports whether a step of the message may have had its effect twice.
func (a *API) hasRepeated(_ *cache.Entry, m *codec.Envelope) bool {
	return m.Stage() != record.StageReplaced && len(repeatedStepsOf(m, a.journalWithSetbacks(m))) > 0
}

// isUnfinished reports whether anything is wrong with the message.
func (a *API) isUnfinished(e *cache.Entry, m *codec.Envelope) bool { return len(a.troubles(e, m)) > 0 }
