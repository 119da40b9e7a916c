package instance

import "sync"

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
		}
	}
}
