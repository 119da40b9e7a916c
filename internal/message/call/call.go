// Package call has what a program can ask of its instance, with one type for each operation. An embedded program passes
// these values to the ledger, and any other sends them as lines of the stream of steps.
//
// delivery.go has the calls of profiler.Step.Deliver, report.go those of reported messages, and notice.go what a
// program only reports for the status. fields.go names each operation and field on the stream, and line.go has the
// syntax. PROTOCOL.md §12 describes both.
//
// A further operation needs a type, an element in everyCall and a case in fields.go. The stream passes on any call, so
// only the part of the instance that carries it out needs a case too.
package call

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// Call is a pointer to one of this package's operations.
//
// Its users switch on the type, and call no method through this interface. So a call does not escape to the heap.
type Call interface{ isCall() }

// The limits of a call's fields, in bytes. Other names and ids have the limit record.MaxName.
const (
	MaxID       = 700     // the id of a delivered message
	MaxError    = 2 << 10 // the text of an error, as far as it is kept
	MaxReported = 1 << 10 // the id of a reported message or a parcel, and the name of its workflow or step
)

// Outcome says how a message, an effect or a step has ended.
type Outcome = record.Outcome

// These are the outcomes that a call can report. A record stores only the first three.
const (
	Completed = record.Completed
	Failed    = record.Failed
	Permanent = record.Permanent

	// Unstored says that an effect has run, but that its result cannot be stored. Its message is given up.
	Unstored Outcome = "unstored"
	// Withdrawn says that an effect or a producer has not run after all.
	Withdrawn Outcome = "withdrawn"
	// Interrupted says that a reported message has failed through the cluster's fault. It stays in flight.
	Interrupted Outcome = "interrupted"
)

// DeliveryOf returns the number of the delivery in progress to which a call belongs, if it belongs to one.
func DeliveryOf(c Call) (number uint64, ok bool) {
	switch c := c.(type) {
	case *Effect:
		return c.Delivery, true
	case *EffectEnd:
		return c.Delivery, true
	case *End:
		return c.Delivery, true
	case *Step:
		return c.Delivery, true
	case *StepEnd:
		return c.Delivery, true
	case *Publish:
		return c.Delivery, true
	case *PublishEnd:
		return c.Delivery, true
	case *Undo:
		return c.Delivery, true
	case *Each:
		return c.Delivery, true
	case *Inner:
		return c.Delivery, true
	case *Label:
		return c.Delivery, true
	case *Renew:
		return c.Delivery, true
	case *Results:
		return c.Delivery, true
	case *RehearsalOmission:
		return c.Delivery, true
	}
	return 0, false
}
