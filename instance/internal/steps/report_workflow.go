package steps

import (
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// This file translates the start and the end of a workflow. The callers of its methods hold Tracker.mu.

// openMessage is a message whose workflow has begun and not ended.
type openMessage struct {
	number   uint64 // the number of its delivery in the calls
	workflow stepName
	began    time.Time
	steps    map[stepName][]*run
	// repeatable says that the program may report the start of the workflow again, without that counting as a
	// duplicate. It is set if the request that began the workflow has failed, and no step has been recorded since.
	repeatable bool
}

// workflowEnd identifies the report of a workflow's end, so that its repetition is not taken for another attempt.
type workflowEnd struct {
	workflow stepName
	phase    string
}

// beginWorkflow begins an attempt. A message that is refused as done needs a commit, because its source may forget it.
func (t *Tracker) beginWorkflow(st *admin.Step) (*commit, error) {
	begin, err := t.beginOf(st)
	if err != nil {
		return nil, err
	}

	answer, err := t.session.Apply(&begin)
	switch {
	case errors.Is(err, cache.ErrFull):
		return nil, apierror.New(admin.KindFull, "too many messages are in flight",
			t.cfg.Target.Sprintf("report the end of each workflow, finish those in %s, or raise "+
				"failover.cache.max.in.flight or failover.cache.max.bytes", shell.Interlok("cache in-flight")), err)
	case err != nil:
		return nil, err
	case answer.State == ledger.Busy:
		return nil, inFlightError(st)
	case answer.State == ledger.Cancelled:
		return nil, cancelledError(st.ID)
	case answer.State == ledger.AnswerCompleted:
		c := t.commitOf(st, &answer)
		c.refusal = doneError(st.ID)
		return c, nil
	}

	delete(t.uncommitted, st.ID)
	t.open[st.ID] = &openMessage{number: begin.Delivery, workflow: nameOf(st), began: time.Now()}
	t.attachLabels(t.open[st.ID], st)
	return nil, nil
}

// beginOf returns the call that begins the workflow of st. If the message is open, the call replaces its attempt.
func (t *Tracker) beginOf(st *admin.Step) (call.BeginReport, error) {
	payload, err := st.RawPayload()
	if err != nil {
		return call.BeginReport{}, err
	}
	if t.cfg.MaxPayload > 0 && len(payload) > t.cfg.MaxPayload {
		return call.BeginReport{}, apierror.New(admin.KindTooLarge,
			fmt.Sprintf("the payload has %d bytes, and at most %d are kept", len(payload), t.cfg.MaxPayload),
			"send a reference to the message, or no payload")
	}

	begin := call.BeginReport{
		Workflow:   st.Step,
		Instance:   st.Instance,
		Message:    st.ID,
		Stamp:      st.Stamp,
		Undeclared: st.Once == nil && !t.cfg.OnlyPlugins,
		Redelivers: st.Repeats,
		Payload:    payload,
	}

	m := t.open[st.ID]
	switch {
	case m == nil:
		begin.Delivery = t.nextNumber()
		begin.Once = st.RefusesDuplicates()
	case st.RefusesDuplicates() && !m.repeatable:
		return begin, inFlightError(st)
	default:
		begin.Delivery = m.number
	}
	return begin, nil
}

// endWorkflow ends an attempt, which it begins first if the program has reported only the end.
func (t *Tracker) endWorkflow(st *admin.Step, isAwaited bool) (*commit, error) {
	end := workflowEnd{nameOf(st), st.Phase}
	if t.uncommitted[st.ID] == end {
		return t.commitAll(st)
	}

	m := t.open[st.ID]
	if m == nil {
		if _, err := t.beginWorkflow(st); err != nil {
			return nil, err
		}
		m = t.open[st.ID]
		m.began = time.Time{}
	}
	if m.workflow != end.workflow {
		return nil, apierror.New(admin.KindRefused,
			fmt.Sprintf("the message %.64q is open in the workflow %.64q, not in %.64q",
				st.ID, m.workflow.name, st.Step),
			"report the end with the workflow's name and instance as at its start")
	}

	t.attachLabels(m, st)
	delete(t.open, st.ID)
	answer, err := t.session.Apply(new(endOf(st, m.number, m.began)))
	if answer.State == ledger.Undeclared {
		t.cfg.Ledger.ForgoCommit(&answer)
		return nil, undeclaredError("the message has failed")
	}
	if err != nil || (!answer.NeedsCommit() && !st.Commit) {
		return nil, err
	}

	// A commit that nobody awaits would only delay the next producer's.
	if !isAwaited && !st.Commit {
		t.cfg.Ledger.ForgoCommit(&answer)
		return nil, nil
	}

	t.uncommitted[st.ID] = end
	if !answer.NeedsCommit() {
		return t.commitAll(st)
	}
	return t.commitOf(st, &answer), nil
}

func inFlightError(st *admin.Step) error {
	hint := `do not process it now; if the worker that had it has died, report the start again with "once":false`
	if !st.RefusesDuplicates() {
		hint = "a Go program has it; wait for its end, or use another id"
	}

	return duplicateError(&profiler.DuplicateError{ID: st.ID}, admin.MessageInFlight, hint)
}

func doneError(id string) error {
	const hint = "it need not be delivered again; if it is a new message, give it an id of its own"
	return duplicateError(&profiler.DuplicateError{ID: id, Done: true}, admin.MessageDone, hint)
}

func duplicateError(err error, state, hint string) error {
	return &admin.Error{Kind: admin.KindDuplicate, State: state, Detail: err.Error(), Mend: hint, Err: err}
}

func undeclaredError(consequence string) error {
	return apierror.New(admin.KindRefused,
		"the workflow does not declare what a repeated id means; "+consequence,
		`start the workflow with "once":true if an id that is done must not be published again, `+
			`or with "once":false if the program repeats ids on purpose`)
}

func cancelledError(id string) error {
	return &admin.Error{
		Kind:   admin.KindRefused,
		State:  admin.MessageCancelled,
		Detail: fmt.Sprintf("an operator has cancelled the message %.64q; do not publish", id),
		Mend:   "report that its workflow has failed; after that it can begin again",
	}
}
