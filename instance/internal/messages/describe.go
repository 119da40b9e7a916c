package messages

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
)

// eventOmitted stands for the middle of a long timeline in a brief answer.
const eventOmitted = "omitted"

// A brief answer keeps briefHead events from the beginning and briefTail from the end. It keeps briefText bytes of each
// value and error.
const (
	briefHead = 20
	briefTail = 180
	briefText = 1000
)

// describe converts a message or a run to the form that the API returns.
func (a *API) describe(m *kinds.Entry, master bool) admin.Message {
	e := &m.Cached
	d := admin.Message{
		ID:        m.ID,
		Workflow:  m.Workflow,
		State:     m.StateOfStage(),
		InFlight:  e.InFlight,
		Delivered: m.IsDelivery(),
		Step:      cmp.Or(m.FailedStep, m.Step),
		Instance:  m.Instance,
		Attempts:  m.Attempts,
		Started:   kinds.TimeOf(m.Started),
		Updated:   *cmp.Or(kinds.TimeOf(m.Updated), &admin.Time{}),
		AgeMs:     ageOf(m),
		Error:     m.Error,
		Labels:    labelsOf(m),
		Repeated:  kinds.ListOrNil(m.Repeated),
		Parts:     m.Parts(),
	}

	if e.InFlight || len(m.Steps) > 0 {
		entry := cacheentry.DescribeEntry(e.Key, e.Value, e.InFlight)
		if e.Orphan != nil {
			entry.Orphan = &admin.Orphan{}
		}
		if master {
			entry.Advise(a.cfg.Mirror.Runs(m.ID))
			entry.DoubtBefore(a.cfg.TrustedSince())
		}
		d.Todo = entry.Todo
		d.Doubt = kinds.ListOrNil(entry.Doubt)
	}

	a.kindOf(m).Describe(m, &d)
	d.SetID(d.ID, m.ID)

	// Do not show the same error twice.
	if strings.Contains(d.Error, d.StepError) {
		d.StepError = ""
	}
	if d.Phase == admin.PhaseWorking { // The record says all about a run, if the copy has caught up with the master.
		d.MaybeRunning = !a.cfg.Leads() && a.confirmedRunning() == nil
	}
	if !a.mayBeUnfinished(m) {
		return d
	}

	known, verdict := a.classify(m)
	if len(verdict.Troubles) > 0 {
		d.Unfinished = verdict.Troubles[0].Case.String()
	}
	d.MaybeRunning = known.Unconfirmed
	if known.OnSlave && known.Runs && !known.Unconfirmed {
		d.Todo = admin.TodoWait
	}
	return d
}

// Show returns all that this instance knows of a message.
func (a *API) Show(ctx context.Context, of admin.MessageRef, brief bool) (d admin.MessageDetail, err error) {
	d.MessageSource = a.source(ctx)
	a.askMaster(ctx)
	f, err := a.find(of, d.MessageSource, a.findByName)
	if admin.KindOf(err) == admin.KindUnknown {
		if owner, found := a.findByEffect(ctx, of); found {
			f = owner
			err = nil
		}
	}
	if err != nil {
		return d, err
	}

	d.Message = a.describe(&f, a.cfg.Cache.Status().Master)
	if err := a.ownerOf(&f).Show(&f, &d); err != nil {
		return d, err
	}

	if d.Run {
		d.Findings = stuck.AdviseRun(&d.Message, a.cfg.Target)
	}
	if d.Run && d.MaybeRunning {
		d.Now = stuck.MaybeRunningText
	}

	surround := func(before, after string) {
		d.Now = strings.TrimSpace(before + d.Now + after)
	}

	d.Archived = f.Archived
	if f.Archived {
		d.Timeline = d.Timeline[:0]
		d.Story = nil
		surround("It is archived, and may have ended earlier than shown. ", "")
	}
	if d.Repeated != nil {
		surround("", " These steps may have had their effect twice: "+strings.Join(*d.Repeated, ", ")+".")
	}

	if len(d.Findings) > 0 {
		d.Situation = d.Now
	}

	for i := range d.Timeline {
		d.Timeline[i].Size = len(d.Timeline[i].Value)
	}
	if brief {
		d.Timeline = shorten(d.Timeline)
		d.Story = shorten(d.Story)
	}
	return d, nil
}

// shorten omits the middle of a long timeline, and replaces each value by a preview.
func shorten(all []admin.MessageEvent) []admin.MessageEvent {
	if omitted := len(all) - briefHead - briefTail; omitted > 1 {
		all = slices.Replace(all, briefHead, briefHead+omitted, admin.MessageEvent{Type: eventOmitted, Size: omitted})
	}

	for i := range all {
		e := &all[i]
		e.Preview = truncate(string(e.Value), briefText)
		e.Value = nil
		e.Error = truncate(e.Error, briefText)
	}
	return all
}
