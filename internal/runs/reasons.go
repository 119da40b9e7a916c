package runs

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// The journal of a run stores the reason why the run has ended as a sentence, and docs/reference/workflows.md specifies
// the parts of that sentence for clients in any language. This file reads those parts.

// acceptAdvice switches off a check of the workflow's code for one run, when an operator retries it. A run that is
// given up because its code has changed gets an error text whose end says that a retry accepts the change. That end
// identifies the check.
func (r *Record) acceptAdvice() {
	switch why := r.Message.Error; {
	case strings.HasSuffix(why, flowapi.AcceptAdvice):
		r.Code = flowapi.AnyCode
	case strings.HasSuffix(why, flowapi.PositionAdvice):
		r.ByPosition = true
	case strings.HasSuffix(why, flowapi.SleepAdvice):
		r.AnySleep = true
	}
}

// isAboutLostResult reports whether a run was given up because it needed a result that could not be stored.
func isAboutLostResult(reason string) bool { return strings.Contains(reason, flowapi.LostReason) }

// saysMoreThanCancelled reports whether the error of a cancelled run has anything in it besides the cancel itself.
func saysMoreThanCancelled(failure string) bool {
	return strings.TrimSpace(strings.ReplaceAll(failure, flowapi.CancelledText, "")) != ""
}
