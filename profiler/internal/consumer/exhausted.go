package consumer

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// ReportExhausted reports a message whose last delivery could not begin, so that the status names it. It ignores
// errors, so the caller has to log the message too.
func (w *Workflow) ReportExhausted(ctx context.Context, id string, why error) {
	w.report(ctx, ledger.Call{Op: ledger.OpExhausted, Message: id, Error: record.Cut(why.Error(), ledger.MaxError)})
}
