package mirror

import (
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// A reported message is stored without a journal, which is what distinguishes it from a delivery in every release.

// kindNames has the names by which the ledger knows the kinds of steps.
var kindNames = map[profiler.Kind]string{
	profiler.Channel: "channel", profiler.Workflow: "workflow", profiler.Consumer: "consumer",
	profiler.Service: "service", profiler.Producer: "producer",
}

// report returns the fields that the ledger needs of a reported message or a parcel.
func (m *Message) report() *ledger.Report {
	return &ledger.Report{
		Steps:    m.reportedSteps(),
		Payload:  m.Payload,
		Digests:  m.Digests,
		Parcels:  m.Parcels,
		PartOf:   m.PartOf,
		DoubtOf:  m.doubtOf,
		Redone:   m.Redone,
		Stranded: m.stranded,
		Once:     m.once,
	}
}

// reportedSteps converts m.Steps for the ledger. A step that has panicked or exited counts as failed.
func (m *Message) reportedSteps() (steps []ledger.Step) {
	for _, s := range m.Steps {
		step := ledger.Step{Name: s.Name, Kind: kindNames[s.Kind], Attempt: s.Attempt}
		if s.Phase == profiler.Completed {
			step.Outcome = ledger.Completed
		} else if s.Phase != profiler.Started {
			step.Outcome = ledger.Failed
		}
		steps = append(steps, step)
	}
	return steps
}

// setReport copies the record of a reported message or a parcel into m.
func (m *Message) setReport(r *ledger.Record) {
	p := r.Report
	m.Payload = p.Payload
	m.Digests = p.Digests
	m.Parcels = p.Parcels
	m.PartOf = p.PartOf
	m.doubtOf = p.DoubtOf
	m.Redone = p.Redone
	m.stranded = p.Stranded
	m.once = p.Once
	m.DoneBy = r.DoneBy
	m.Repeats = r.Source != ""
	m.setRecord(r)

	m.Steps = m.Steps[:0]
	for i, s := range p.Steps {
		order := uint32(i) + 2 // The workflow has the number 1.
		m.Steps = append(m.Steps, Step{s.Name, profiler.ParseKind(s.Kind), stepPhases[s.Outcome], order, s.Attempt})
	}
}
