package adapter

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// ReportCircling reports a message that has failed for good, and has come back from a poison topic after the time lap.
// The report can be lost, so the caller has to log that too.
func (w *Workflow) ReportCircling(ctx context.Context, id, topic string, lap time.Duration) {
	topic = record.Cut(topic, ledger.MaxName)
	w.notify(ctx, &call.Circling{Workflow: w.step.Name(), Message: id, Topic: topic, Lap: lap})
}

// WithdrawCircling reports that a message does not circle any more.
func (w *Workflow) WithdrawCircling(ctx context.Context, id string) {
	w.notify(ctx, &call.CirclingEnd{Workflow: w.step.Name(), Message: id})
}
