package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// This file translates the steps inside a workflow. The callers of its methods hold Tracker.mu.

// run is a start of a step that has not ended. A producer has one for each parcel, and its end ends them all.
type run struct {
	id     string // its call.Step.Run
	parcel string
	began  time.Time

	// The program may report the same start several times.
	waiting     int  // how many of those reports wait for their commit
	isCommitted bool // whether one of them was committed, so that a further one only renews the permission
	hasBegun    bool // whether the program has gone on without waiting for an answer
}

// recordStep records the start or the end of a step.
func (t *Tracker) recordStep(st *admin.Step, isAwaited bool, a *admin.StepsAnswer) (*commit, error) {
	m := t.open[st.ID]
	switch {
	case m == nil && st.Fence:
		return nil, apierror.New(admin.KindRefused,
			fmt.Sprintf("no workflow is open here for the message %.64q", st.ID),
			`report the start of its workflow before that of a producer with "fence"`)
	case m == nil:
		a.Late++
		return nil, nil
	case st.Fence && t.cfg.OnlyPlugins:
		return nil, apierror.New(admin.KindRefused,
			"no publish fence can be recorded for this step, because the failover plugin is disabled",
			"name failover in com.adaptris.profiler.plugin.factory")
	}

	t.attachLabels(m, st)
	m.repeatable = false // The program has sent the rest of its failed request, and did not repeat it.
	if m.steps == nil {
		m.steps = map[stepName][]*run{}
	}

	waitsForAnswer := isAwaited || st.Fence
	asksToPublish := st.Kind == admin.StepProducer && waitsForAnswer && !t.cfg.OnlyPlugins
	switch {
	case st.Phase != admin.StepStarted:
		return nil, t.endStep(m, st)
	case asksToPublish:
		return t.askToPublish(m, st, a)
	}
	return nil, t.beginStep(m, st)
}

// runOf returns the run that the start of a step repeats, or else a new one. A start without a parcel repeats any run,
// and preferably one that is committed.
func (t *Tracker) runOf(m *openMessage, st *admin.Step) (_ *run, isNew bool) {
	parcel := cmp.Or(st.Parcel, st.Stamp)
	if parcel == st.ID {
		parcel = ""
	}

	runs := m.steps[nameOf(st)]
	i := slices.IndexFunc(runs, func(r *run) bool { return r.parcel == parcel || (parcel == "" && r.isCommitted) })
	if i < 0 && parcel == "" {
		i = len(runs) - 1
	}

	if i >= 0 {
		return runs[i], false
	}
	return &run{id: strconv.FormatUint(t.nextNumber(), 10), parcel: parcel, began: time.Now()}, true
}

// publishOf returns the call for the start of a producer.
func publishOf(m *openMessage, st *admin.Step, r *run) call.Publish {
	return call.Publish{
		Delivery: m.number,
		Name:     st.Step,
		Instance: st.Instance,
		Run:      r.id,
		Parcel:   r.parcel,
		Digest:   st.Digest,
		Listed:   r.parcel != "" && !st.Fence,
		OnSlave:  st.Fence && !st.Alone,
	}
}

// beginStep records the start of a step that does not wait for a permission.
func (t *Tracker) beginStep(m *openMessage, st *admin.Step) error {
	r, isNew := t.runOf(m, st)
	if !isNew {
		return nil
	}

	var c call.Call = &call.Step{Delivery: m.number, Kind: st.Kind, Name: st.Step, Instance: st.Instance, Run: r.id}
	if st.Kind == admin.StepProducer {
		publish := publishOf(m, st, r)
		publish.Begun = true
		c = &publish
	}

	answer, err := t.session.Apply(c)
	if err = cmp.Or(err, refusalOf(st.ID, answer.State)); err != nil {
		return err
	}

	r.hasBegun = true
	m.steps[nameOf(st)] = append(m.steps[nameOf(st)], r)
	return nil
}

// askToPublish records the start of a producer, and returns the commit after which the producer may run. It needs none
// to renew a permission.
func (t *Tracker) askToPublish(m *openMessage, st *admin.Step, a *admin.StepsAnswer) (*commit, error) {
	r, isNew := t.runOf(m, st)
	var request call.Call = new(publishOf(m, st, r))
	if r.isCommitted {
		request = &call.Renew{Delivery: m.number}
	}

	answer, err := t.session.Apply(request)
	if err = cmp.Or(err, refusalOf(st.ID, answer.State)); err != nil {
		return nil, err
	}
	if r.isCommitted {
		a.Fence = &admin.StepsFence{Token: t.cfg.Token()}
		return nil, nil
	}

	r.waiting++
	if isNew {
		m.steps[nameOf(st)] = append(m.steps[nameOf(st)], r)
	}

	c := t.commitOf(st, &answer)
	c.settle = func(isCommitted bool) error {
		r.waiting--
		isOpen := t.open[st.ID] == m && slices.Contains(m.steps[nameOf(st)], r)
		switch {
		case isOpen && isCommitted:
			r.isCommitted = true
			a.Fence = &admin.StepsFence{Token: t.cfg.Token()}
		case isOpen:
			t.withdraw(m, nameOf(st), r)
		case isCommitted:
			return apierror.New(admin.KindRefused,
				"another request has ended this step or its workflow meanwhile; do not publish", "")
		}
		return nil
	}
	return c, nil
}

// withdraw takes back a producer whose start was not granted, unless it may run because of another report.
func (t *Tracker) withdraw(m *openMessage, name stepName, r *run) {
	if r.waiting > 0 || r.isCommitted || r.hasBegun {
		return
	}

	m.steps[name] = slices.DeleteFunc(m.steps[name], func(other *run) bool { return other == r })
	end := call.PublishEnd{Delivery: m.number, Run: r.id, Outcome: call.Withdrawn}
	_, _ = t.session.Apply(&end) // After an error the producer stays in doubt, which is safe.
}

// endStep ends a step, which it begins first if the program has reported only the end.
func (t *Tracker) endStep(m *openMessage, st *admin.Step) error {
	name := nameOf(st)
	if len(m.steps[name]) == 0 {
		if err := t.beginStep(m, st); err != nil {
			return err
		}
		m.steps[name][0].began = time.Time{}
	}

	runs := m.steps[name]
	delete(m.steps, name)
	for _, r := range runs {
		end := endOf(st, m.number, r.began)
		if err := t.endRun(st.Kind, r, &end); err != nil {
			return err
		}
	}
	return nil
}

// endRun ends one run of a step of this kind, with the outcome in end.
func (t *Tracker) endRun(kind string, r *run, end *call.End) error {
	var c call.Call = &call.StepEnd{
		Delivery: end.Delivery, Run: r.id, Outcome: end.Outcome, Error: end.Error, Took: end.Took,
	}
	if kind == admin.StepProducer {
		c = &call.PublishEnd{Delivery: end.Delivery, Run: r.id, Outcome: end.Outcome, Error: end.Error, Took: end.Took}
	}

	_, err := t.session.Apply(c)
	return err
}

// refusalOf returns the error for the state with which the ledger has answered the start of a step, or nil.
func refusalOf(id string, state ledger.AnswerState) error {
	switch state {
	case "":
		return nil
	case ledger.Cancelled:
		return cancelledError(id)
	case ledger.Undeclared:
		return undeclaredError("do not publish")
	}
	return apierror.New(admin.KindFull,
		"the record of this message has no room for a producer with a further name; do not publish",
		"use fewer names, or make it several messages")
}
