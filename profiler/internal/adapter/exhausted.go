package adapter

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// ReportExhausted reports a message whose last delivery could not begin, so that the status names it. It ignores
// errors, so the caller has to log the message too.
func (w *Workflow) ReportExhausted(ctx context.Context, id string, why error) {
	ctx, cancel := reportContext(ctx)
	defer cancel()

	c := call.Exhausted{Workflow: w.step.Name(), Message: id, Error: record.Cut(why.Error(), ledger.MaxError)}
	if caller, err := w.step.ForAdapter().Dial(ctx); err == nil {
		_, _ = caller.Call(&c)
	}
}
