package instance

import (
	"context"

	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages"
)

// openMessages creates the part that lists, shows, retries and cancels messages.
func (n *Node) openMessages() (err error) {
	n.messages, err = messages.New(messages.Config{
		Cache:        n.cache,
		Mirror:       n.mirror,
		Runs:         n.runs,
		Status:       n.Status,
		TrustedSince: n.trustedSince.Load,
		Abandon: func(ctx context.Context, id string, why error) {
			n.steps.Abandon(id, why)
			_ = n.profiler.Flush(ctx) // if a plugin is slow, the event cancels the message a second time
		},
	})
	return err
}

// countUnclaimed returns how many messages were left in flight, and are not taken up although the service works.
func (n *Node) countUnclaimed() int {
	works := n.runs.Leads() && !n.localFacts(n.view()).Unready().Has(diagnose.NotWorking)
	return n.unclaimed.Count(n.messages, works)
}
