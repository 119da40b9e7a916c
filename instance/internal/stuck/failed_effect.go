package stuck

import (
	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// doneDespiteFailure describes an HTTP request that is done although an effect has failed.
func doneDespiteFailure(m ledger.Mistake) *finding.Draft {
	change := "set httphook.Options.RetryFailedEffects to true in the program, and call no further effect after " +
		"the error"
	if m.RetriesFailedEffects() {
		change = "answer its error with a status from 500. RetryFailedEffects did not apply, because another effect " +
			"ended later"
	}

	return finding.Describe(admin.AdviceUnfinished, m.Workflow+" has a failed effect",
		"The effect %.64q has failed, and will not be repeated.", m.Effect).
		Explain("The request %q of the workflow %.64q is done, because the service answered with a status below "+
			"400 at %s.", m.ID, m.Workflow, timestamp(m.At)).
		Explain("That may have happened to earlier requests too; the service's log names some of them.").
		Remedy("Check the effect with its receiver, and do the missing work by hand.").
		RunFor("messages show", m.ID, m.Workflow).
		Remedy("If the effect is required, %s.", change).
		Remedy("If it is optional, let its function return profiler.Permanent(err), which is not reported.")
}
