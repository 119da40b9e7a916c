package instance

import (
	"fmt"
	"sync"

	"github.com/interlok-ha/interlok-ha/instance/internal/rehearsal"
)

// beginRehearsal makes each delivery rehearse a takeover.
func (n *Node) beginRehearsal() {
	n.rehearsal = new(rehearsal.Summary)
	n.ledger.Rehearse()
}

// printRehearsal prints the summary if the instance has rehearsed. It bypasses the log, whose level must not hide it.
func (n *Node) printRehearsal() {
	if n.rehearsal != nil && n.cfg.Stderr != nil {
		_, _ = fmt.Fprint(n.cfg.Stderr, "\n", n.rehearsal)
	}
}

// rehearsalWarner returns a function that logs why a workflow is not rehearsed, once for each workflow and reason. It
// returns nil unless the instance rehearses.
func (n *Node) rehearsalWarner() func(workflow, why string) {
	if !n.cfg.Rehearse {
		return nil
	}

	var warned sync.Map
	return func(workflow, why string) {
		if _, isKnown := warned.LoadOrStore([2]string{workflow, why}, nil); !isKnown {
			n.cfg.Log.Warn().Str("workflow", workflow).Msg("a workflow is not rehearsed: " + why)
			n.rehearsal.Warn(workflow, why)
		}
	}
}
