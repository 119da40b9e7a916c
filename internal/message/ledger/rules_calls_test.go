package ledger_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// callOf returns the call whose operation is the verb of a command. The option d is the number of the delivery, which
// is 1 by default.
func (s *scene) callOf(c command) call.Call {
	o := c.options
	d := must(strconv.ParseUint(cmp.Or(o["d"], "1"), 10, 64))
	name, id, _ := strings.Cut(c.word(0), "/")
	outcome := call.Outcome(c.word(1))

	switch c.verb {
	case "begin": // begin [MESSAGE]
		return s.beginOf(c, d)
	case "again", "once": // These begin a reported message, with the option embedded as package ha does.
		begin := &call.BeginReport{
			Delivery: d, Workflow: c.workflow(), Message: c.message(), Stamp: o["stamp"], Once: c.verb == "once",
			Remember: duration(o["remember"]), Payload: []byte(o["payload"]), Redelivers: o["repeats"] != "",
		}
		if o["embedded"] != "" {
			begin.Interrupt = s.interrupt
		}
		return begin
	case "effect": // effect NAME[/ID] [nested | encloses]
		return &call.Effect{
			Delivery: d, Name: name, ID: id, Digest: c.number("digest"),
			Nested: c.word(1) == "nested", Encloses: c.word(1) == "encloses",
		}
	case "effect-end": // effect-end NAME[/ID] OUTCOME [not-called | incomplete]
		return &call.EffectEnd{
			Delivery: d, Name: name, ID: id, Outcome: outcome, Error: o["error"], Result: []byte(o["result"]),
			NotCalled: c.word(2) == "not-called", Incomplete: c.word(2) == "incomplete",
		}
	case "undo": // undo NAME[/ID]
		return &call.Undo{Delivery: d, Name: name, ID: id}
	case "step": // step NAME[/RUN] KIND
		return &call.Step{Delivery: d, Name: name, Run: c.word(0), Kind: c.word(1)}
	case "step-end": // step-end NAME[/RUN] OUTCOME
		return &call.StepEnd{Delivery: d, Run: c.word(0), Outcome: outcome, Error: o["error"]}
	case "publish": // publish NAME[/RUN] [listed | on-slave | begun]
		return &call.Publish{
			Delivery: d, Name: name, Run: c.word(0), Parcel: o["parcel"], Digest: o["digest"],
			Listed: c.word(1) == "listed", OnSlave: c.word(1) == "on-slave", Begun: c.word(1) == "begun",
		}
	case "publish-end": // publish-end NAME[/RUN] OUTCOME
		return &call.PublishEnd{Delivery: d, Run: c.word(0), Parcel: o["parcel"], Outcome: outcome, Error: o["error"]}
	case "end": // end OUTCOME [exhausted | counts | retained | incomplete]
		return &call.End{
			Delivery: d, Outcome: call.Outcome(c.word(0)), Error: o["error"], Unread: o["unread"], Owed: o["owed"],
			Reply:     delivery.Reply{Head: []byte(o["head"]), Body: []byte(o["body"])},
			Exhausted: c.word(1) == "exhausted", Counts: c.word(1) == "counts",
			Retained: c.word(1) == "retained", Incomplete: c.word(1) == "incomplete",
		}
	case "each": // each NAME [completed]
		return &call.Each{Delivery: d, Name: c.word(0), Ended: outcome == call.Completed}
	case "inner": // inner MESSAGE OUTCOME
		return &call.Inner{Delivery: d, Workflow: c.workflow(), Message: c.message(), Outcome: outcome}
	case "exhausted": // exhausted [MESSAGE]
		return &call.Exhausted{Workflow: c.workflow(), Message: c.message(), Error: o["error"]}
	case "seen": // seen [MESSAGE]
		return &call.Seen{ID: c.message()}
	case "due":
		return &call.Due{Workflow: c.workflow()}
	case "renew":
		return &call.Renew{Delivery: d}
	case "results":
		return &call.Results{Delivery: d}
	case "work":
		return &call.Work{Number: d}
	case "work-end":
		return &call.WorkEnd{Number: d}
	}
	return must(new(call.Parser).Parse([]byte(c.verb))) // The other operations have no fields.
}

// beginOf is like callOf for the verb begin. Its option mode is the source, or "resume".
func (s *scene) beginOf(c command, number uint64) *call.Begin {
	o := c.options
	begin := &call.Begin{
		Delivery: number, Workflow: c.workflow(), Message: c.message(), Resume: o["mode"] == "resume",
		Fingerprint: o["fingerprint"], IsBroker: o["from"] == "broker", Stamp: o["stamp"],
		Grace: duration(o["grace"]), Remember: duration(o["remember"]), Attempts: uint32(c.number("attempts")),
		Interrupt: s.interrupt,
	}
	if !begin.Resume {
		begin.Source = record.Source(o["mode"])
	}
	return begin
}

func (s *scene) interrupt(why error) { s.interrupts <- describeError(why) }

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

	for _, u := range a.Undos {
		parts = append(parts, "undo "+u.Name)
	}
	for _, p := range a.Checkpoints {
		parts = append(parts, "checkpoint "+string(must(json.Marshal(p))))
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
