package rehearsal

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// Program follows the deliveries of one program. Its zero value is ready for use, and the Summary's mutex guards it.
type Program struct {
	// open has the deliveries in progress, by their numbers.
	open map[uint64]*delivery
}

// delivery is one delivery in progress.
type delivery struct {
	workflow *workflow
	id       string
	message  *message
}

// Observe records a program's call that the ledger has accepted.
func (s *Summary) Observe(p *Program, c call.Call) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch c := c.(type) {
	case *call.Begin:
		p.begin(c, s.workflow(c.Workflow))
	case *call.Mistake:
		s.workflow(c.Workflow).warnOfMistake(c)
	case *call.RehearsalWarning:
		s.workflow(c.Workflow).warn(c.Text)
	case *call.RehearsalOmission:
		if d := p.open[c.Delivery]; d != nil {
			d.message.hasOmission = true
			d.workflow.note(c.Text)
		}
	case *call.Results:
		if d := p.open[c.Delivery]; d != nil {
			d.noteResults()
		}
	case *call.End:
		if d := p.open[c.Delivery]; d != nil {
			d.end(c.Outcome)
			delete(p.open, c.Delivery)
		}
	}
}

func (p *Program) begin(c *call.Begin, w *workflow) {
	if w.unfinished[c.Message] == nil {
		w.unfinished[c.Message] = new(message)
		w.messages++
	}

	if p.open == nil {
		p.open = map[uint64]*delivery{}
	}
	p.open[c.Delivery] = &delivery{workflow: w, id: c.Message, message: w.unfinished[c.Message]}
}

// noteResults counts a message at the first restart of its handler.
func (d *delivery) noteResults() {
	if !d.message.isRestarted {
		d.message.isRestarted = true
		d.workflow.restarted++
	}
}

func (d *delivery) end(outcome call.Outcome) {
	if outcome == call.Failed {
		return
	}

	delete(d.workflow.unfinished, d.id)
	if d.message.isRestarted && !d.message.hasOmission {
		d.workflow.whole++
	}
}

// warnOfMistake repeats a handler's mistake, of which the program also warns without a rehearsal.
func (w *workflow) warnOfMistake(c *call.Mistake) {
	switch c.Kind {
	case call.LateEffect:
		w.warn(fmt.Sprintf("the effect %q never runs, because it was called after its handler or part had "+
			"succeeded; wait for its goroutine, or start a durable workflow before you answer", c.Effect))
	case call.NestedWrite:
		w.warn(fmt.Sprintf("a file has grown during the nested effect %q; unless another goroutine wrote that "+
			"content, write it directly in the function of the file's own folder.Produce", c.Effect))
	}
}
