package stuck

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
)

// This file explains the mistakes that a program has noticed, and has reported to its instance.

// mistakeFindings describes each kind of mistake.
var mistakeFindings = map[call.MistakeKind]func(notices.Mistake) *finding.Draft{
	call.FailedEffect:   doneDespiteFailure,
	call.LateEffect:     lateEffect,
	call.NestedWrite:    nestedWrite,
	call.ReusedID:       reusedID,
	call.ChangedRequest: changedRequest,
	call.InvalidContent: invalidContent,
}

// AddMistakes adds advice for each mistake that a program has reported.
func (f *Findings) AddMistakes(mistakes []notices.Mistake, cluster shell.Target) {
	for _, m := range mistakes {
		describe, isKnown := mistakeFindings[m.Kind]
		if !isKnown {
			continue
		}

		d := describe(m).
			Remedy("Then clear this report, or wait for a day.").
			Risk("That also clears the other reports that can be acknowledged.").
			Run(finding.Master, shell.Interlok("acknowledge"))
		f.Advice = append(f.Advice, d.Finding(cluster))
	}
}

func lateEffect(m notices.Mistake) *finding.Draft {
	return finding.Describe(admin.AdviceUnfinished, m.Workflow+" has a late effect",
		"The effect %.64q never runs, because it is called too late in the workflow %.64q.", m.Effect, m.Workflow).
		Explain("The service began this step in the background, after it had reported the work as done.").
		Explain("That happened to the message %.200q at %s, and perhaps to others.", m.ID, timestamp(m.At)).
		Remedy("Ask the developer to make the handler wait for each effect, or to start a durable workflow.").
		Remedy("Do the missing work by hand, because a message that is done does not run again.")
}

func invalidContent(m notices.Mistake) *finding.Draft {
	return finding.Describe(admin.AdviceUnfinished, m.Workflow+" has invalid content",
		"The workflow %.64q refuses messages, because their content cannot be compared.", m.Workflow).
		Explain("The message %.200q has not begun at %s, with the error %.300q.", m.ID, timestamp(m.At), m.Cause).
		Remedy("Ask the developer to pass only data as the content, and let the sender repeat those messages.")
}

func nestedWrite(m notices.Mistake) *finding.Draft {
	return finding.Describe(admin.AdviceUnfinished, m.Workflow+" writes from a nested effect",
		"The workflow %.64q may publish an incomplete file.", m.Workflow).
		Explain("While the effect %.64q of the message %.200q ran at %s, the program wrote to %q.",
			m.Effect, m.ID, timestamp(m.At), m.Path).
		Explain("If that file has to be written again, the effect is skipped, and the file lacks what it wrote.").
		Explain("Nothing is wrong if only a background task wrote, such as one that copies a command's output.").
		Remedy("Ask the developer to write each file directly in the function of its own folder.Produce. " +
			"For two files in one pass, loop in the outer call.").
		Remedy("Check the files that were being written during a failure or a takeover. The service's log names them.")
}

func reusedID(m notices.Mistake) *finding.Draft {
	return finding.Describe(admin.AdviceSourceDiffers, m.Workflow+" has a reused id",
		"The workflow %.64q has skipped a message with the reused id %.200q.", m.Workflow, m.ID).
		Explain("That id came again with another payload at %s, and counted as a duplicate.", timestamp(m.At)).
		Remedy("Find each such id in the service's log, and check with its sender whether work is missing.").
		Remedy("Let the sender give each message its own id, or set Options.ID in the program.")
}
