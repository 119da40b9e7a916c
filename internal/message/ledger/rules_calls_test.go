package ledger_test

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// callOf returns the call whose operation is the verb of a command. The option d is the number of the delivery, which
// is 1 by default.
func (s *scene) callOf(c command) ledger.Call {
	o := c.options
	call := ledger.Call{Op: ledger.Op(c.verb), Delivery: must(strconv.ParseUint(cmp.Or(o["d"], "1"), 10, 64))}
	if c.verb == "again" || c.verb == "once" { // These begin a reported message of a program that is not embedded.
		call = s.callOf(command{"begin", c.words, o})
		call.Mode = ledger.Mode(c.verb)
		call.Interrupt = nil
		return call
	}

	switch call.Op {
	case ledger.OpBegin: // begin [MESSAGE]
		call.Workflow, call.Message, call.Mode = c.workflow(), c.message(), ledger.Mode(o["mode"])
		call.Fingerprint, call.Stamp = o["fingerprint"], o["stamp"]
		call.Grace, call.Remember = duration(o["grace"]), duration(o["remember"])
		call.Payload, call.Redelivers = []byte(o["payload"]), o["repeats"] != ""
		call.Attempts = uint32(c.number("attempts"))
		call.Interrupt = func(why error) { s.interrupts <- describeError(why) }
	case ledger.OpEffect, ledger.OpEffectEnd: // effect NAME[/ID] [MODE], and effect-end NAME[/ID] MODE [FLAG]
		call.Effect, call.EffectID, _ = strings.Cut(c.word(0), "/")
		call.Mode, call.Error, call.Result = c.mode(1), o["error"], []byte(o["result"])
		call.NotCalled = c.word(2) == "not-called"
		call.Digest = c.number("digest")
		call.Incomplete = c.word(2) == "incomplete"
		if undo, ok := strings.CutPrefix(call.Effect, "mark:"); ok {
			mark := ledger.MarkOf(undo, call.EffectID)
			call.Effect, call.EffectID, call.Result = mark.Name, mark.ID, mark.Value
		}
	case ledger.OpStep, ledger.OpStepEnd: // step NAME[/RUN] KIND, and step-end NAME[/RUN] MODE
		call.Step, _, _ = strings.Cut(c.word(0), "/")
		call.Run, call.Mode, call.Error = c.word(0), c.mode(1), o["error"]
	case ledger.OpPublish, ledger.OpPublishEnd: // publish NAME[/RUN] [MODE], and publish-end NAME[/RUN] MODE
		call.Step, _, _ = strings.Cut(c.word(0), "/")
		call.Run, call.Mode, call.Error = c.word(0), c.mode(1), o["error"]
		call.Parcel, call.Fingerprint = o["parcel"], o["digest"]
	case ledger.OpSeen: // seen [MESSAGE]
		call.Message = c.message()
	case ledger.OpEnd: // end MODE [exhausted | counts | retained | incomplete]
		call.Mode, call.Error = c.mode(0), o["error"]
		call.Unread, call.Owed, call.Exhausted = o["unread"], o["owed"], c.word(1) == "exhausted"
		call.Reply = delivery.Reply{Head: []byte(o["head"]), Body: []byte(o["body"])}
		call.Counts = c.word(1) == "counts"
		call.Retained = c.word(1) == "retained"
		call.Incomplete = c.word(1) == "incomplete"
	case ledger.OpEach: // each NAME [completed]
		call.Effect, call.Mode = c.word(0), c.mode(1)
	case ledger.OpInner: // inner MESSAGE MODE
		call.Workflow, call.Message, call.Mode = c.workflow(), c.message(), c.mode(1)
	case ledger.OpDue:
		call.Workflow = c.workflow()
	case ledger.OpExhausted: // exhausted [MESSAGE]
		call.Workflow, call.Message, call.Error = c.workflow(), c.message(), o["error"]
	case ledger.OpSource: // source MODE
		call.Workflow, call.Brokers, call.Mode = c.workflow(), o["brokers"], c.mode(0)
		call.Error, call.Lasted = o["error"], duration(o["for"])
	}
	return call
}

// call describes the answer to a call. The last word is "committed" if the answer has waited for a commit.
func (s *scene) call(c command) string {
	commits := s.store.commits
	a, err := s.session.Call(s.callOf(c))
	parts := []string{cmp.Or(string(a.State), "ok")}
	if err != nil {
		parts[0] = describeError(err)
	}

	add := func(has bool, text string) {
		if has {
			parts = append(parts, text)
		}
	}

	add(a.Begun, "begun")
	for _, r := range a.Results {
		add(r.Error == "", describeResult(r))
		add(r.Error != "", r.Name+" failed with "+r.Error)
	}

	for _, due := range a.Due {
		add(!due.Suspect, due.ID)
		add(due.Suspect, "suspect "+due.ID)
	}
	add(a.Error != "", "error "+a.Error)
	add(describeReply(a.Reply) != "0+0", "reply "+describeReply(a.Reply))
	add(a.Warning != "", "warning "+a.Warning)
	add(a.WhyNotRemembered != "", "not remembered: "+a.WhyNotRemembered)
	add(a.Attempt > 0, fmt.Sprint("attempt ", a.Attempt))
	add(a.SetAside, "set aside")
	add(s.store.commits > commits, "committed")
	return strings.Join(parts, ", ")
}

func describeResult(r ledger.Result) string {
	if undo, _, ok := r.Marks(); ok {
		return "mark:" + undo
	}
	text := strings.TrimSuffix(r.Name+"/"+r.ID, "/") + "=" + string(r.Value)
	if r.Nested {
		return "nested " + text
	}
	return text
}

// describeReply returns the sizes of the head and the body.
func describeReply(r delivery.Reply) string {
	sizes := fmt.Sprintf("%d+%d", len(r.Head), len(r.Body))
	if r.Cut {
		return sizes + " cut"
	}
	return sizes
}

var errorNames = map[error]string{
	nil:                    "ok",
	ledger.ErrNotMaster:    "ErrNotMaster",
	ledger.ErrStopping:     "ErrStopping",
	ledger.ErrBeforeSignal: "ErrBeforeSignal",
	ledger.ErrBusy:         "ErrBusy",
	ledger.ErrDone:         "ErrDone",
	ledger.ErrNotEnded:     "ErrNotEnded",
	delivery.ErrCancelled:  "ErrCancelled",
}

func describeError(err error) string {
	if name, ok := errorNames[err]; ok {
		return name
	}
	return "error: " + err.Error()
}
