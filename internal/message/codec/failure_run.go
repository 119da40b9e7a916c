package codec

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The journal of a run stores a reason only as a part of an error. Clients in any language write these parts, as
// docs/reference/workflows.md specifies, so they must never change.
var runWordings = [...]string{
	record.RunCancelled:    "the run is being cancelled",
	record.LostResult:      "; the step has taken effect",
	record.ChangedCode:     "; if no step was renamed or removed, retry the run, which accepts the present code",
	record.ChangedPosition: "retry the run, which accepts replay by position",
	record.ChangedSleep:    "retry the run, which accepts the sleep",
}

// WordRun returns the text that stores a reason. That of a cancel is the whole error, that of a lost result stands
// anywhere in it, and the others end it.
func WordRun(reason record.RunReason) string { return runWordings[reason] }

// RunReasonOf returns the reason in the error of a run or of a step.
func RunReasonOf(text string) record.RunReason {
	for reason := record.ChangedCode; reason <= record.ChangedSleep; reason++ {
		if strings.HasSuffix(text, runWordings[reason]) {
			return reason
		}
	}

	switch {
	case text == runWordings[record.RunCancelled]:
		return record.RunCancelled
	case strings.Contains(text, runWordings[record.LostResult]):
		return record.LostResult
	}
	return record.RunsOwnError
}

// SaysMoreThanCancelled reports whether the error of a cancelled run has anything in it besides the cancel itself.
func SaysMoreThanCancelled(text string) bool {
	return strings.TrimSpace(strings.ReplaceAll(text, runWordings[record.RunCancelled], "")) != ""
}
