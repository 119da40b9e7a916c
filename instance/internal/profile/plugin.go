package profile

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Plugin counts the events of the hooks on an instance whose settings leave out the plugin "failover". No ledger sees
// the steps there. The profiler calls its methods from one goroutine.
type Plugin struct {
	counter meter.Counter
	// workflows has the workflow of each message in progress, because the event of a step does not name it.
	workflows map[flight]string
}

// flight identifies a message in progress. The id alone does not, because two workflows may have it at once.
type flight struct {
	number uint32
	id     string
}

// NewPlugin returns a plugin that counts with c.
func NewPlugin(c meter.Counter) *Plugin { return &Plugin{c, map[flight]string{}} }

// Observe counts the ends of workflows and steps. It ignores the steps outside of any message.
func (p *Plugin) Observe(batch []profiler.Event) {
	for i := range batch {
		e := &batch[i]
		message := flight{e.Flight, e.ID}
		run := meter.Run{ID: e.ID, Took: e.Took, HasFailed: e.Phase != profiler.Completed}

		switch {
		case e.Order == 1 && e.Phase == profiler.Started:
			p.workflows[message] = e.Step.Name()
		case e.Order == 1:
			delete(p.workflows, message)
			run.Name = meter.OfWorkflow(e.Step.Name())
			p.counter.Count(run)
		case e.Order > 1 && e.Phase != profiler.Started:
			if workflow, isKnown := p.workflows[message]; isKnown {
				kind := strings.ToLower(e.Step.Kind().String())
				run.Name = meter.OfStep(workflow, e.Step.Name(), kind)
				p.counter.Count(run)
			}
		}
	}
}

// Lost forgets the messages in progress, because their ends may be among the dropped events.
func (p *Plugin) Lost(uint64) { clear(p.workflows) }
