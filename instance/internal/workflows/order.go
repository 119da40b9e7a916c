package workflows

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// NeedsOrder reports whether an entry is a run that has an order key, and is not done.
func (Runs) NeedsOrder(m *kinds.Entry) bool { return runs.NeedsOrder(&m.Envelope) }

// MatchOrderKey returns a test for the runs with this order key.
func (Runs) MatchOrderKey(key string) func(*kinds.Entry) bool {
	matcher := runs.MatchOrderKey(key)
	return func(m *kinds.Entry) bool { return matcher.Matches(&m.Envelope) }
}

// hasLostTurn reports whether a retry would put a run behind all others with its order key.
func hasLostTurn(h *runs.Header) bool {
	return h.OrderKey != "" && (h.State == admin.MessageFailed || h.State == admin.MessageCancelled)
}

// orderAdvice returns d.Now, adapted to the order key of the run.
func orderAdvice(h *runs.Header, d *admin.MessageDetail) string {
	switch {
	case len(h.WaitsFor) > 0:
		ancestor := strings.TrimPrefix(h.WaitsFor[len(h.WaitsFor)-1], codec.RunPrefix)
		return "It was retried with its ancestor " + ancestor + ", and waits for that run's turn. " +
			"If that run is not running, retry it again."
	case len(h.Keeps) > 0:
		ancestor := strings.TrimPrefix(h.Keeps[0].Run, codec.RunPrefix)
		return d.Now + " It keeps the turn of its cancelled ancestor " + ancestor +
			", so later runs with that order key wait for it."
	case h.OrderKey == "":
		return d.Now
	case h.State == admin.MessageGivenUp:
		return d.Now + " It keeps its turn, so later runs with its order key wait for it."
	case hasLostTurn(h):
		return d.Now + " It has lost its turn, so a retry comes after the newer runs with its order key, " +
			"and may overwrite their work."
	case d.BehindWorkflow != "":
		return "It waits for the earlier runs with its order key. One of them was cancelled, and its descendant " +
			d.Behind + " of the workflow " + d.BehindWorkflow + " has not stopped yet."
	case d.Behind != "":
		return "It waits for the earlier runs with its order key. It is the turn of " + d.Behind + "."
	case h.Behind && d.Copy != nil:
		return "It waits for the earlier runs with its order key, or for a slot. The master shows whose turn it is."
	case h.Behind:
		return d.Now + " After an import, the runs with its order key wait for a minute."
	}
	return d.Now
}
