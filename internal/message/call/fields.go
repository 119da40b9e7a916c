package call

import (
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// everyCall returns a new value of each operation.
func everyCall() []Call {
	return []Call{
		new(Begin), new(End), new(Effect), new(EffectEnd), new(Undo), new(Each), new(Inner), new(Step), new(StepEnd),
		new(Label), new(Renew), new(Lease), new(Results), new(Due), new(Reported), new(Exhausted),
		new(Signal), new(Work), new(WorkEnd),
		new(BeginReport), new(Publish), new(PublishEnd), new(Commit), new(Seen),
		new(InvalidID), new(Mistake), new(Circling), new(CirclingEnd), new(Source), new(SourceEnd), new(FailedFiles),
		new(RehearsalWarning), new(RehearsalOmission),
	}
}

// reasons has the reasons that a program can declare, and reasonNames their names in the same order.
var (
	reasons = []record.Reason{
		record.OwnError, record.NotBegun, record.Conflict, record.NoStatus, record.DeclaredFailure,
	}
	reasonNames = []string{"", "not-begun", "conflict", "no-status", "declared-failure"}
)

// walk names the operation of a call and each of its fields, with their limits. It serves both to write a line and to
// read one.
func (l *line) walk(c Call) {
	const maxName = record.MaxName

	switch c := c.(type) {
	case *Begin:
		l.operation("begin")
		number(l, "delivery", &c.Delivery)
		l.required("workflow", &c.Workflow, maxName)
		l.required("message", &c.Message, MaxID)
		oneOf(l, "source", &c.Source, "", record.Repeats, record.Ordered)
		l.flag("resume", &c.Resume)
		l.text("fingerprint", &c.Fingerprint, delivery.MaxStamp)
		l.flag("broker", &c.IsBroker)
		l.text("stamp", &c.Stamp, delivery.MaxStamp)
		number(l, "graceNs", &c.Grace)
		number(l, "rememberNs", &c.Remember)
		number(l, "attempts", &c.Attempts)
	case *End:
		l.operation("end")
		number(l, "delivery", &c.Delivery)
		oneOf(l, "outcome", &c.Outcome, Completed, Failed, Permanent, Interrupted)
		l.text("error", &c.Error, unlimited)
		l.reason("reason", &c.Reason)
		number(l, "tookNs", &c.Took)
		l.bytes("replyHead", &c.Reply.Head)
		l.bytes("replyBody", &c.Reply.Body)
		l.flag("replyCut", &c.Reply.Cut)
		l.text("unread", &c.Unread, maxName)
		l.text("owed", &c.Owed, maxName)
		l.flag("incomplete", &c.Incomplete)
		l.flag("exhausted", &c.Exhausted)
		l.flag("counts", &c.Counts)
		l.flag("retained", &c.Retained)
	case *Effect:
		l.operation("effect")
		number(l, "delivery", &c.Delivery)
		l.required("name", &c.Name, maxName)
		l.text("id", &c.ID, maxName)
		l.flag("nested", &c.Nested)
		l.flag("encloses", &c.Encloses)
		number(l, "itemDigest", &c.Digest)
	case *EffectEnd:
		l.operation("effect-end")
		number(l, "delivery", &c.Delivery)
		l.required("name", &c.Name, maxName)
		l.text("id", &c.ID, maxName)
		oneOf(l, "outcome", &c.Outcome, Completed, Failed, Permanent, Unstored, Withdrawn)
		l.json("result", &c.Result)
		l.text("error", &c.Error, unlimited)
		number(l, "tookNs", &c.Took)
		l.flag("incomplete", &c.Incomplete)
		l.flag("notCalled", &c.NotCalled)
	case *Undo:
		l.operation("undo")
		number(l, "delivery", &c.Delivery)
		l.required("name", &c.Name, maxName)
		l.text("id", &c.ID, maxName)
	case *Each:
		l.operation("each")
		number(l, "delivery", &c.Delivery)
		l.required("name", &c.Name, maxName)
		l.flag("ended", &c.Ended)
	case *Inner:
		l.operation("inner")
		number(l, "delivery", &c.Delivery)
		oneOf(l, "outcome", &c.Outcome, "", Completed, Failed, Permanent)
		l.text("workflow", &c.Workflow, maxName)
		l.text("message", &c.Message, MaxID)
	case *Step:
		l.operation("step")
		number(l, "delivery", &c.Delivery)
		oneOf(l, "kind", &c.Kind, "channel", "workflow", "consumer", "service", record.Producer)
		l.required("name", &c.Name, MaxReported)
		l.text("instance", &c.Instance, MaxReported)
		l.text("run", &c.Run, maxName)
	case *StepEnd:
		l.operation("step-end")
		number(l, "delivery", &c.Delivery)
		l.text("run", &c.Run, maxName)
		oneOf(l, "outcome", &c.Outcome, Completed, Failed)
		l.text("error", &c.Error, unlimited)
		number(l, "tookNs", &c.Took)
	case *Label:
		l.operation("label")
		number(l, "delivery", &c.Delivery)
		l.required("name", &c.Name, record.MaxLabelText)
		l.text("value", &c.Value, record.MaxLabelText)
	case *Renew:
		l.operation("renew")
		number(l, "delivery", &c.Delivery)
		l.flag("commits", &c.Commits)
	case *Lease:
		l.operation("lease")
	case *Results:
		l.operation("results")
		number(l, "delivery", &c.Delivery)
	case *Due:
		l.operation("due")
		l.required("workflow", &c.Workflow, maxName)
	case *Reported:
		l.operation("reported")
		l.required("workflow", &c.Workflow, maxName)
	case *Exhausted:
		l.operation("exhausted")
		l.required("workflow", &c.Workflow, maxName)
		l.required("message", &c.Message, MaxID)
		l.text("error", &c.Error, unlimited)
	case *Signal:
		l.operation("signal")
	case *Work:
		l.operation("work")
		number(l, "work", &c.Number)
	case *WorkEnd:
		l.operation("work-end")
		number(l, "work", &c.Number)
	case Notice:
		l.walkNotice(c)
	default:
		l.walkReport(c)
	}
}

// walkReport is like walk for the calls that only a reported message has.
func (l *line) walkReport(c Call) {
	switch c := c.(type) {
	case *BeginReport:
		l.operation("begin-report")
		number(l, "delivery", &c.Delivery)
		l.required("workflow", &c.Workflow, MaxReported)
		l.required("message", &c.Message, MaxReported)
		l.text("stamp", &c.Stamp, delivery.MaxStamp)
		number(l, "rememberNs", &c.Remember)
		l.text("instance", &c.Instance, MaxReported)
		l.flag("once", &c.Once)
		l.flag("undeclared", &c.Undeclared)
		l.flag("redelivers", &c.Redelivers)
		l.bytes("payload", &c.Payload)
	case *Publish:
		l.operation("publish")
		number(l, "delivery", &c.Delivery)
		l.required("name", &c.Name, MaxReported)
		l.text("instance", &c.Instance, MaxReported)
		l.text("run", &c.Run, record.MaxName)
		l.text("parcel", &c.Parcel, MaxReported)
		l.text("digest", &c.Digest, delivery.MaxStamp)
		l.flag("listed", &c.Listed)
		l.flag("onSlave", &c.OnSlave)
		l.flag("begun", &c.Begun)
	case *PublishEnd:
		l.operation("publish-end")
		number(l, "delivery", &c.Delivery)
		l.text("run", &c.Run, record.MaxName)
		l.text("parcel", &c.Parcel, MaxReported)
		oneOf(l, "outcome", &c.Outcome, Completed, Failed, Withdrawn)
		l.text("error", &c.Error, unlimited)
		number(l, "tookNs", &c.Took)
	case *Commit:
		l.operation("commit")
	case *Seen:
		l.operation("seen")
		l.text("message", &c.ID, MaxReported)
	}
}

// walkNotice is like walk for the notices.
func (l *line) walkNotice(n Notice) {
	const maxName = record.MaxName

	switch n := n.(type) {
	case *InvalidID:
		l.operation("invalid-id")
		l.text("workflow", &n.Workflow, maxName)
		l.text("error", &n.Error, unlimited)
	case *Mistake:
		l.operation("mistake")
		oneOf(l, "mistake", &n.Kind, FailedEffect, LateEffect, NestedWrite, ReusedID, ChangedRequest, InvalidContent)
		l.text("workflow", &n.Workflow, maxName)
		l.text("message", &n.Message, MaxID)
		l.text("effect", &n.Effect, unlimited)
		l.text("path", &n.Path, unlimited)
		l.text("cause", &n.Cause, unlimited)
	case *Circling:
		l.operation("circling")
		l.text("workflow", &n.Workflow, maxName)
		l.text("message", &n.Message, MaxID)
		l.text("topic", &n.Topic, unlimited)
		number(l, "lapNs", &n.Lap)
	case *CirclingEnd:
		l.operation("circling-end")
		l.text("workflow", &n.Workflow, maxName)
		l.text("message", &n.Message, MaxID)
	case *Source:
		l.operation("source")
		number(l, "consumer", &n.Consumer)
		l.required("workflow", &n.Workflow, maxName)
		l.text("brokers", &n.Brokers, maxName)
		l.text("folder", &n.Folder, maxName)
		oneOf(l, "state", &n.State, Reading, Waiting, Absent, Unreadable)
		number(l, "lastedNs", &n.Lasted)
		l.text("error", &n.Error, unlimited)
		l.text("advice", &n.Advice, unlimited)
		l.text("remedy", &n.Remedy, unlimited)
		l.text("heldBack", &n.HeldBack, unlimited)
		l.text("discard", &n.Discard, unlimited)
		number(l, "redeliveryNs", &n.Redelivery)
		number(l, "waitingFiles", &n.WaitingFiles)
	case *SourceEnd:
		l.operation("source-end")
		number(l, "consumer", &n.Consumer)
	case *FailedFiles:
		l.operation("failed-files")
		number(l, "consumer", &n.Consumer)
		number(l, "count", &n.Count)
		l.text("newest", &n.Newest, MaxID)
		number(l, "ageNs", &n.Age)
	case *RehearsalWarning:
		l.operation("rehearsal-warning")
		l.text("workflow", &n.Workflow, maxName)
		l.text("text", &n.Text, unlimited)
	case *RehearsalOmission:
		l.operation("rehearsal-omission")
		number(l, "delivery", &n.Delivery)
		l.text("text", &n.Text, unlimited)
	}
}
