package codec

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// An envelope stores the reason for a failure only in the wording of its error, so these texts must never change.

// cancelledText is the error of a cancelled message, and the only sign of that stage.
const cancelledText = "it was cancelled"

// wording is the text that stands before and after the details of an error.
type wording struct {
	before, after string
	// isWhole says that the error has no details.
	isWhole bool
}

const withoutInner = "the handler has gone on without an inner message"

// wordings has the wording of each reason. If several fit an error, the first one counts.
var wordings = [...]wording{
	record.Refused:        {before: "the service is being handed over", isWhole: true},
	record.NotBegun:       {before: "did not begin: "},
	record.Dropped:        {before: "it was left in flight, and its source did not deliver it again", isWhole: true},
	record.UnstoredResult: {before: "given up, because a result cannot be stored: "},
	record.IgnoredInner: {
		before: withoutInner,
		after:  "return the error of its Deliver, or let an optional message return profiler.Permanent",
	},
	record.MissingInner:    {before: withoutInner},
	record.IncompletePart:  {before: "the part has gone on without an inner message"},
	record.Conflict:        {before: "status 409 Conflict", isWhole: true},
	record.NoStatus:        {before: "the handler wrote no status", isWhole: true},
	record.DeclaredFailure: {before: "the response describes a failure, according to Options.Failed", isWhole: true},
}

func (w wording) fits(text string) bool {
	if w.isWhole {
		return text == w.before
	}
	return strings.HasPrefix(text, w.before) && strings.HasSuffix(text, w.after)
}

// Word returns the error that stores a reason. It leaves out the details of a reason that has none.
func Word(reason record.Reason, details string) string {
	w := wordings[reason]
	if w.isWhole {
		return w.before
	}
	return w.before + details + w.after
}

// FailureOf returns the failure that has this error.
func FailureOf(text string) record.Failure {
	if text == "" {
		return record.Failure{}
	}

	f := record.Failure{Error: text}
	for reason, w := range wordings {
		if f.Reason == record.OwnError && w.fits(text) {
			f.Reason = record.Reason(reason)
		}
	}

	// The error of a part reaches the record inside those of its handlers.
	isVague := f.Reason == record.OwnError || f.Reason == record.MissingInner
	if isVague && NamesIncompletePart(text) {
		f.Reason = record.IncompletePart
	}

	isUnrecorded := strings.HasSuffix(text, delivery.ErrUnrecorded.Error())
	f.Interrupted = isUnrecorded && !strings.Contains(text, delivery.ErrUndoOwed.Error())
	return f
}

// NamesIncompletePart reports whether an error stems from one with the reason record.IncompletePart. That holds even if
// a handler has kept only its text, or an earlier delivery has stored it.
func NamesIncompletePart(text string) bool {
	return strings.Contains(text, wordings[record.IncompletePart].before)
}

// WithoutRedeliveryAdvice removes the request for another delivery from an error.
func WithoutRedeliveryAdvice(text string) string {
	return strings.ReplaceAll(text, "; "+delivery.ErrUnrecorded.Error(), "")
}

// Reason returns the reason of the message's last failure.
func (m *Envelope) Reason() record.Reason { return FailureOf(m.Error).Reason }

// HasErrorOfCancel reports whether the error is that of a cancel. A run keeps that error after a retry.
func (m *Envelope) HasErrorOfCancel() bool { return m.Error == cancelledText }
