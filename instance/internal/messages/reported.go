package messages

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// reportedKind is the [kinds.Kind] of parcels, and of the messages whose steps the service only reports.
type reportedKind struct{ *API }

func (reportedKind) State(m *kinds.Entry) string      { return m.StateOfStage() }
func (reportedKind) Repeated(m *kinds.Entry) []string { return m.Repeated }
func (reportedKind) MayRepeat(m *kinds.Entry) bool    { return len(m.Repeated) > 0 }

// Describe adds the duration of the longest attempt, and of the one in progress.
func (k reportedKind) Describe(m *kinds.Entry, d *admin.Message) {
	for _, try := range k.timesOf(m).Tries {
		switch {
		case try.Step != "":
		case try.Ending == record.TryRunning:
			d.SoFarUs = try.TookUs
		default:
			d.TookUs = max(d.TookUs, try.TookUs)
		}
	}
}

// Search finds nothing, because such a message has no idempotency keys.
func (reportedKind) Search(string) kinds.Matcher {
	return func(*kinds.Entry) (isFound, lacksErrors bool) { return false, false }
}

// Retry refuses, because only the service can process such a message again.
func (k reportedKind) Retry(_ context.Context, m *kinds.Entry, _ admin.MessageRef) (kinds.RetryNotes, error) {
	return kinds.RetryNotes{}, apierror.New(admin.KindRefused,
		fmt.Sprintf("%.200q is no run of a workflow: the hooks only report it, and cannot process it", m.ID),
		k.cfg.Target.Sprintf("deliver it to the service again with the same id; %s says what it has published",
			shell.Interlok("messages show")))
}

func (k reportedKind) Cancel(ctx context.Context, m *kinds.Entry, _ admin.MessageRef, _ bool) error {
	if !m.Stage().IsInFlight() && !new(m.Record()).IsStranded() {
		return endedError(m)
	}
	return k.changeInLedger(ctx, m, k.cfg.Ledger.Cancel)
}

func (k reportedKind) Show(m *kinds.Entry, d *admin.MessageDetail) error {
	known, verdict := k.showSteps(m, d)
	if m.IsMessage() { // A damaged run has no report.
		k.showReported(m, &known, d)
	}

	d.Findings = stuck.Advise(&d.Message, &known, verdict, k.cfg.Target)
	return nil
}

// showSteps adds to d what deliveries and reported messages have in common, and returns the result of classify.
func (a *API) showSteps(m *kinds.Entry, d *admin.MessageDetail) (stuck.Message, stuck.Verdict) {
	known, verdict := a.classify(m)
	known.Trace = m.Trace(known.Effects)

	d.Timeline = hookTimeline(m, d, known.Runs)
	d.DoneBy = m.DoneBy
	d.Now = strings.TrimSpace(hookAdvice[d.Todo] + " " + parcelAdvice(&known.Record))
	if d.MaybeRunning {
		d.Now = stuck.MaybeRunningText
	}
	if verdict.Leftover && d.Todo != "" {
		d.Now = "Nobody works on it, and no publish is in doubt. Its source delivers it again if it still wants it."
	}
	return known, verdict
}

// showReported completes the description of a message whose steps the service reports.
func (a *API) showReported(e *kinds.Entry, m *stuck.Message, d *admin.MessageDetail) {
	d.Dropped = m.IsStranded()
	if d.Dropped {
		d.Now = strings.TrimSpace(strandedAdvice + " " + d.Now)
	}

	// Without a stored history, only the timeline has the producers of the earlier attempts.
	lacksHistory := m.Attempts > 1 && len(codec.StoryOf(&m.Record).Attempts) < 2
	if lacksHistory || m.Report.PartOf != "" {
		return
	}

	d.Story = a.storyOf(e, m, &d.Message)
	for i := range d.Story {
		if event := &d.Story[i]; event.Type == admin.EventAttempt && event.Attempt == m.Attempts {
			event.Value, event.Encoding = payloadValue(m.Report.Payload)
			event.Size = len(event.Value)
		}
	}
}

// strandedAdvice describes a message that was inherited and has then failed.
const strandedAdvice = "It was left in flight and has then failed, so no master continues it. " +
	"Deliver it again, or cancel it."

// parcelAdvice returns a sentence for `messages show` about parcels, which are the parts that a message publishes under
// ids of their own. It names the parcels of a message, or the message to which a parcel belongs, and is otherwise "".
func parcelAdvice(r *record.Record) string {
	switch p := r.Report; {
	case p == nil:
	case p.PartOf != "" && r.Stage().IsInFlight():
		return fmt.Sprintf("It is part of the message %.64q, and ends with it at the latest.", p.PartOf)
	case p.PartOf != "":
		return fmt.Sprintf("It is part of the message %.64q.", p.PartOf)
	case len(p.Parcels) > 0:
		return "These parts of it have begun, and more may be due: " +
			truncate(strings.Join(p.Parcels, ", "), 1000) + "."
	}
	return ""
}

// hookAdvice has a sentence for each value of [admin.Message].Todo.
var hookAdvice = map[string]string{
	admin.TodoWait:   "The service is processing it.",
	admin.TodoRepeat: "Nobody works on it, and no publish is known to have begun. Deliver it again, or cancel it.",
	admin.TodoCheck:  "Nobody works on it, and it may have been published. Ask its receiver; then repeat or cancel it.",
	admin.TodoFinish: "Nobody works on it, and it was published. Do only the steps that follow, or cancel it.",
}

// hookTimeline returns the timeline of a message that is not the run of a durable workflow. Such a message stores only
// its unfinished steps, its publishing steps, the start of its last attempt, and its end. goesOn says whether that
// attempt is in progress.
func hookTimeline(m *kinds.Entry, d *admin.MessageDetail, goesOn bool) []admin.MessageEvent {
	begin := admin.MessageEvent{Type: admin.EventAttempt, Attempt: m.Attempts, Instance: m.Instance, Time: d.Started}
	begin.Value, begin.Encoding = payloadValue(m.Payload)
	all := []admin.MessageEvent{begin}

	for _, s := range m.ListedSteps() {
		row := admin.MessageEvent{Attempt: s.Attempt, Step: s.Name}
		isLast := s.Attempt == m.Attempts
		if isLast {
			row.Instance = m.Instance
		}

		switch {
		case s.Outcome == record.Completed:
			row.Type = admin.EventCompleted
		case s.Outcome != "":
			row.Type = admin.EventError
		case isLast && goesOn:
			row.Type = admin.EventInProgress
		default:
			row.Type = admin.EventInDoubt
		}
		all = append(all, row)
	}

	slices.SortStableFunc(all, func(a, b admin.MessageEvent) int { return cmp.Compare(a.Attempt, b.Attempt) })
	if d.InFlight {
		return all
	}

	end := admin.MessageEvent{Type: d.State, Attempt: m.Attempts, Time: &d.Updated}
	if m.Stage() != record.StageCancelled {
		end.Instance = m.Instance
		end.Error = m.Error
	}
	return append(all, end)
}

// payloadValue returns a payload as a JSON string, or nil if there is none.
func payloadValue(payload []byte) (value json.RawMessage, encoding string) {
	if len(payload) == 0 {
		return nil, ""
	}

	text := string(payload)
	if !utf8.Valid(payload) {
		text = base64.StdEncoding.EncodeToString(payload)
		encoding = "base64"
	}

	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(text) // a string can always be encoded
	return bytes.TrimSpace(b.Bytes()), encoding
}
