package messages

import (
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// selector implements one of [delivery.Filters].
type selector struct {
	name string
	// maySelect is a quick test that is true for each message that the filter selects. The summaries store its result,
	// so that must not change with time.
	maySelect func(*API, *kinds.Entry) bool
	// selects is the exact test.
	selects func(*API, *kinds.Entry) bool
	// maxAge is the age beyond which the filter selects no ended message, or 0.
	maxAge time.Duration
}

// selectors has the implementation of each filter.
var selectors = [len(delivery.Filters)]selector{
	{name: delivery.StateRepeated, maySelect: (*API).mayRepeat, selects: (*API).hasRepeated},
	{
		name:      delivery.StateUnfinished,
		maySelect: (*API).mayBeUnfinished,
		selects:   (*API).isUnfinished,
		maxAge:    stuck.LeftoverTime,
	},
	{name: delivery.StateInDoubt, maySelect: (*API).mayBeInDoubt, selects: (*API).needsCheck},
}

// mayRepeat is a quick test that is true for each message with repeated steps.
func (a *API) mayRepeat(m *kinds.Entry) bool { return a.kindOf(m).MayRepeat(m) }

// hasRepeated reports whether a step of the message may have had its effect twice.
func (a *API) hasRepeated(m *kinds.Entry) bool {
	return m.Stage() != record.StageReplaced && len(a.kindOf(m).Repeated(m)) > 0
}

// isUnfinished reports whether anything is wrong with the message.
func (a *API) isUnfinished(m *kinds.Entry) bool { return len(a.troubles(m)) > 0 }
