package workflows

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
)

// Runs implements [kinds.Runs].
type Runs struct {
	Engine  *runs.Engine
	Cache   cache.Internal
	Entries *cache.Named // the default cache, which has the runs
	Target  shell.Target // the cluster on which advised commands act
}

// IsReadable reports whether the header of a run can be decoded.
func (Runs) IsReadable(m *kinds.Entry) bool {
	_, _, ok := runs.HeaderOf(&m.Envelope)
	return ok
}

// State returns the state of a run.
func (Runs) State(m *kinds.Entry) string {
	if state, _, ok := runs.PeekHeader(&m.Envelope); ok {
		return state
	}
	return m.StateOfStage()
}

// Phase returns the phase of a run, or "" if the entry is no run that is running.
func (k Runs) Phase(m *kinds.Entry) string {
	if _, h, ok := runs.HeaderOf(&m.Envelope); ok {
		return k.Engine.PhaseOf(&m.Envelope, &h)
	}
	return ""
}

// Describe adds what the header of a run says, and the steps that were repeated, are in doubt or have failed.
func (k Runs) Describe(m *kinds.Entry, d *admin.Message) {
	k.describeHeader(m, d)
	if whole, _ := tryOfRun(m); whole.Ending == record.TryRunning {
		d.SoFarUs = whole.TookUs
	} else {
		d.TookUs = whole.TookUs
	}

	journal := k.journalWithSetbacks(m)
	d.Repeated = kinds.ListOrNil(repeatedStepsOf(m, journal))
	if d.State == admin.MessageDone {
		return
	}

	for _, e := range runs.Unsettled(journal) {
		kinds.AddDoubt(d, e.Step)
		if d.Phase == flowapi.Retrying && e.Error != "" {
			d.FailedStep = stepName(e.Step)
			d.StepError = e.Error
		}
	}
}

func (k Runs) describeHeader(m *kinds.Entry, d *admin.Message) {
	name, h, ok := runs.HeaderOf(&m.Envelope)
	if !ok {
		return
	}

	d.ID = name.ID
	d.Run = true
	d.State = h.State
	d.Started = kinds.TimeOf(h.Created)
	if open := m.Open(); len(open) > 0 { // a parallel step may have begun later, and ended
		d.Step = stepName(open[len(open)-1].Name)
	}

	d.Wakes = kinds.TimeOf(h.WakesAt()) // This comes first, so that a pause that is just ending does not look endless.
	d.Phase = k.Engine.PhaseOf(&m.Envelope, &h)
	d.OrderKey = h.OrderKey
	d.Place = h.Place
	if (h.OrderKey != "" || len(h.WaitsFor) > 0) && d.InFlight {
		ahead := k.Engine.Ahead(m.ID)
		d.Behind = ahead.ID
		if ahead.Workflow != m.Workflow {
			d.BehindWorkflow = ahead.Workflow
		}
	}

	if h.Child {
		d.Parent = k.Engine.ParentOf(m.ID)
	}
	if h.State == admin.MessageRunning && m.HasErrorOfCancel() { // It was retried since.
		d.Error = ""
	}
}

// Show adds the journal of a run as its timeline, and says what the run waits for.
func (k Runs) Show(m *kinds.Entry, d *admin.MessageDetail) error {
	name, _, _ := runs.HeaderOf(&m.Envelope)
	rec, events, err := k.Engine.Read(name)
	if rec == nil {
		return err
	}
	if err != nil {
		d.Warning = err.Error()
	}

	goesOn := k.attemptInProgress(rec, d.Copy)
	d.Timeline = runTimeline(rec, events, goesOn)
	if d.Phase == flowapi.Waiting {
		d.Awaits = runs.Awaited(events)
	}

	d.Now = cmp.Or(k.childAdvice(rec, d.Phase), runAdvice(&d.Message, goesOn, events))
	d.Now = orderAdvice(&rec.Header, d)
	if rec.Cancelling && rec.State == admin.MessageRunning {
		d.Now = "It is being cancelled, and ends after its compensations. " + d.Now
	}
	return nil
}

// DescribeWorkflow adds the schedule to the summary of a workflow, and a count of 0 for each state and phase.
func (k Runs) DescribeWorkflow(w *admin.WorkflowSummary) {
	due := k.Engine.DueOf(w.Name)
	w.Cron = due.Cron
	w.Zone = due.Zone
	w.NextDue = kinds.TimeOf(due.Next.UnixMilli())
	w.ScheduleWarning = flowapi.Workflow{Cron: due.Cron}.ScheduleWarning()

	for _, word := range slices.Concat(admin.RunStates(), admin.Phases()) {
		w.Counts[word] = 0
	}
}
