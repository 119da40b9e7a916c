package profiler

import (
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// deliveryFacts says which message an attempt delivers, and for whom. The fields are set before the handler runs, so
// they and the methods of this type need no lock. The runs of a rehearsal have equal facts.
type deliveryFacts struct {
	workflow *Step
	id       string
	number   uint64 // identifies the delivery in the calls to the ledger
	caller   ledger.Caller
	exchange *delivery.Exchange // nil unless an adapter delivers the message
	// origin says where the message comes from.
	origin record.Origin
	// ordinal is the number of the attempt across all processes. It is 0 unless the option Attempts applies.
	ordinal uint32
	outer   *attempt // the attempt whose handler has called Deliver for this message, or nil

	// skipsHandler says that the caller's context had ended before the call, so that the attempt only leaves a record.
	skipsHandler bool
}

// mayRerun reports whether the adapter has declared that the handler may run again within this delivery.
func (d *deliveryFacts) mayRerun() bool { return d.exchange != nil && d.exchange.MayRerun }

// infersOutcome reports whether the adapter of the message judges the handler by its response.
func (d *deliveryFacts) infersOutcome() bool { return d.exchange != nil && d.exchange.InfersOutcome }
