package stuck

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
)

// changedRequest describes an unfinished HTTP request that a caller has repeated with other content, and that was
// therefore refused.
//
// The finding leaves out the request's id, because scripts treat any id in the status as unfinished work. This request
// may be finished by now, if the caller has sent the original content again.
func changedRequest(m notices.Mistake) *finding.Draft {
	return finding.Describe(admin.AdviceUnfinished, m.Workflow+" has a changed request",
		"A half-done request of %.64q was refused, because its repetition differs.", m.Workflow).
		Explain("An earlier try with the same idempotency key had begun an effect, and had not succeeded.").
		Explain("The repetition got the status 422 at %s. That may have happened to earlier requests too.",
			timestamp(m.At)).
		Remedy("Find the requests in the service's log, which names one a minute and counts the others.").
		Run(finding.Master, shell.Journalctl("--grep", "its repetition differs")).
		Remedy("Ask the caller to repeat exactly the same request, which then finishes the work.").
		Remedy("Some clients encode each try anew, with another id of JSON-RPC or another order of a map. " +
			"For those, let httphook.Options.Fingerprint in the program return the decoded request, " +
			"without the id of JSON-RPC.").
		Risk("Requests that began before that change get 422 when they are repeated.")
}
