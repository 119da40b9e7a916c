package stuck

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
)

// AddCircles adds advice for each workflow whose failed messages keep coming back from a poison topic.
func (f *Findings) AddCircles(circles []notices.Circle, cluster shell.Target) {
	for _, c := range circles {
		count := fmt.Sprintf("%d failed messages circle", c.Count)
		if c.Count == 1 {
			count = "1 failed message circles"
		}

		d := finding.Describe(admin.AdviceUnfinished, c.Workflow+" has circling messages",
			"In the workflow %.64q, %s.", c.Workflow, count).
			Explain("Watermill's Requeuer moves each message back from the topic %.64q, even one that has failed "+
				"permanently, such as %.200q.", c.Topic, c.ID).
			Explain("That delays other messages, and a cancel does not end it.").
			Remedy("Create a topic that the Requeuer does not read, such as %q, and set Options.PoisonTopic to it "+
				"in the program. The messages then stay there.", c.Topic+"_final").
			Remedy("Or fix the cause, and retry each message. It then runs at its next return.").
			RunFor("messages retry", c.ID, c.Workflow).
			LinkMessage(c.ID, c.Workflow)
		f.Advice = append(f.Advice, d.Finding(cluster))
	}
}
