package stuck

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
)

// doneDespiteFailure describes a request that is done although an effect has failed. It leaves out the
// request's id, because the effect may be optional, and scripts treat an id in the status as unfinished work.
func doneDespiteFailure(m notices.Mistake) *finding.Draft {
	d := finding.Describe(admin.AdviceUnfinished, m.Workflow+" has a failed effect",
		"The effect %.64q of the workflow %.64q has failed, and will not be repeated.", m.Effect, m.Workflow).
		Explain("Its request is done, because later work succeeded, and the service reported a success at %s.",
			timestamp(m.At)).
		Explain("That may have happened to earlier requests too.")

	list := shell.Interlok("messages ls --all --state done --workflow", m.Workflow).Then("--failed-step", m.Effect)
	return d.Remedy("List the requests in which it has failed. A later try may have succeeded in some.").
		Run(finding.Master, list).
		Remedy("Check the effect with its receiver, and do the missing work by hand.").
		Remedy("If the effect is required, answer its error with a status from 500, or over gRPC with an error. " +
			"Or let httphook.Options.Failed in the program return true for such a response.").
		Remedy("If it is optional, let its function return profiler.Permanent(err), which is not reported.")
}
