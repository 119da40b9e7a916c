package stuck

import (
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// Advise adds the findings about one message to its description, whose field Now has to be complete. m is nil for the
// run of a workflow.
func Advise(d *admin.MessageDetail, m *Message, v Verdict) {
	situation := d.Now
	if m == nil {
		d.Findings = runFindings(&d.Message)
	} else {
		d.Findings = m.findings(v)
		situation = strings.NewReplacer(m.asideText(), "", m.reopenText(), "", refusedText, "").Replace(situation)
	}

	if len(d.Findings) > 0 {
		d.Situation = strings.TrimSpace(situation)
	}
}

// findings returns what is wrong with a message, for an operator who is looking at it.
func (m *Message) findings(v Verdict) (all []admin.Finding) {
	for _, t := range slices.Concat(v.Troubles, v.StatusOnly) {
		all = append(all, group{oldest: t, count: 1, doubt: t.Doubt, isShown: true}.finding())
	}

	t := target{Trouble{Key: m.Key, Workflow: m.Workflow, source: m.source()}, true}
	if v.InDoubt && len(all) == 0 {
		d := finding.New(admin.AdviceInDoubt, "", "it has not succeeded, and may be half done")
		askReceiver(d, m.Doubt(time.Time{}))
		settleDoubt(d, t)
		all = append(all, d.Finding())
	}

	advisesRetry := slices.ContainsFunc(v.Troubles, func(t Trouble) bool { return t.Case.isClosed() })
	if m.needsReopening() && !advisesRetry {
		d := finding.New("", "", "it runs again only after a retry").
			Remedy("Check that it should run, and that nobody has done or undone its work by hand.")
		retry(d, t)
		all = append(all, d.Finding())
	}
	return all
}

// needsReopening reports whether a delivery has ended without success, and a retry would let it run again.
func (m *Message) needsReopening() bool {
	hasFailed := m.Stage() == ledger.StageFinal && !m.isUndone()
	return m.Delivered && (hasFailed || m.Stage() == ledger.StageCancelled)
}

// runFindings returns the finding about a run that was given up, or nil for any other run.
func runFindings(run *admin.Message) []admin.Finding {
	if run.State != admin.MessageGivenUp || run.IDEncoding != "" {
		return nil
	}

	d := finding.New(admin.ProblemWorkflow, "", "it was given up").
		Remedy("Read its error, and fix the cause. Then retry it.").
		RunFor("interlok-ha messages retry", run.Key, "").
		Remedy("If it should never be finished, cancel it.").
		Risk("Its remaining steps never run.").
		RunFor("interlok-ha messages cancel", run.Key, "")
	return []admin.Finding{d.Finding()}
}
