package adminserver

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// UPGRADE(0.14.0): The Go library of that release speaks version 1 of the stream of steps. This file translates its
// lines into those of today, and the answers back. After its tag, each line has the same fields, whose meaning depends
// on the operation:
//
//	d OP NUMBER MODE "name" "id" "text" "stamp" MICROSECONDS PAYLOAD-IN-BASE64

const protocol0140 = "interlok-ha-steps/1"

// These texts stand in a field of a line for a flag.
const (
	incomplete0140 = "(inner delivery)"
	exhausted0140  = "(exhausted)"
)

var errLine0140 = errors.New("the line is no call of " + protocol0140)

// line0140 is a line of version 1.
type line0140 struct {
	op, mode              string
	number                uint64
	name, id, text, stamp string
	time                  time.Duration
	payload               []byte

	// err is set if a field cannot be decoded.
	err error
}

// translate0140 returns today's form of what follows the tag of a line, or nil if the line has no effect.
func translate0140(tag uint64, text []byte) ([]byte, error) {
	fields := strings.Split(string(text), "\t")
	if len(fields) != 10 || fields[0] != "d" {
		return nil, errLine0140
	}

	l := line0140{op: fields[1], mode: fields[3]}
	l.decode([]byte(fields[2]), &l.number)
	for i, field := range []*string{&l.name, &l.id, &l.text, &l.stamp} {
		l.decode([]byte(fields[4+i]), field)
	}
	l.decode([]byte(fields[8]), &l.time)
	l.time *= time.Microsecond

	var err error
	l.payload, err = base64.StdEncoding.DecodeString(fields[9])

	c := l.call(tag)
	switch {
	case err != nil, l.err != nil:
		return nil, errLine0140
	case c == nil:
		return nil, nil
	}
	return call.Append(nil, c), nil
}

// decode decodes a field that is JSON or empty.
func (l *line0140) decode(field []byte, v any) {
	if len(field) > 0 {
		l.err = cmp.Or(l.err, json.Unmarshal(field, v))
	}
}

// call returns the call that the line stands for, or nil.
func (l *line0140) call(tag uint64) call.Call {
	outcome := call.Outcome(l.mode)
	switch l.op {
	case "begin":
		return l.begin()
	case "end":
		return l.end()
	case "effect":
		return l.effect()
	case "effect-end":
		return l.effectEnd()
	case "each":
		return &call.Each{Delivery: l.number, Name: l.name, Ended: outcome == call.Completed}
	case "inner":
		return &call.Inner{Delivery: l.number, Outcome: outcome, Workflow: l.name, Message: l.id}
	case "step":
		return &call.Step{Delivery: l.number, Kind: l.mode, Name: l.name, Instance: l.text, Run: l.id}
	case "step-end":
		return &call.StepEnd{Delivery: l.number, Run: l.id, Outcome: outcome, Error: l.text, Took: l.time}
	case "publish":
		return l.publish()
	case "publish-end":
		return &call.PublishEnd{
			Delivery: l.number, Run: l.id, Parcel: l.stamp, Outcome: outcome, Error: l.text, Took: l.time,
		}
	case "results":
		if tag == 0 { // The library only shows that it can rehearse.
			return nil
		}
		return &call.Results{Delivery: l.number}
	case "renew":
		return &call.Renew{Delivery: l.number}
	case "lease":
		return new(call.Lease)
	case "commit":
		return new(call.Commit)
	case "signal":
		return new(call.Signal)
	case "work":
		return &call.Work{Number: l.number}
	case "work-end":
		return &call.WorkEnd{Number: l.number}
	case "seen":
		return &call.Seen{ID: l.id}
	case "due":
		return &call.Due{Workflow: l.name}
	case "reported":
		return &call.Reported{Workflow: l.name}
	case "exhausted":
		return &call.Exhausted{Workflow: l.name, Message: l.id, Error: l.text}
	}
	return l.notice()
}

func (l *line0140) begin() call.Call {
	var options struct {
		RememberMs int64
		Attempts   uint32
		Repeats    bool
		Payload    []byte
	}
	l.decode(l.payload, &options)
	remember := time.Duration(options.RememberMs) * time.Millisecond

	if l.mode == "again" || l.mode == "once" {
		return &call.BeginReport{
			Delivery: l.number, Workflow: l.name, Message: l.id, Instance: l.text, Stamp: l.stamp,
			Once: l.mode == "once", Remember: remember, Redelivers: options.Repeats, Payload: options.Payload,
		}
	}

	c := &call.Begin{
		Delivery: l.number, Workflow: l.name, Message: l.id, Fingerprint: l.text, Stamp: l.stamp,
		Resume: l.mode == "resume", Grace: l.time, Remember: remember, Attempts: options.Attempts,
	}
	if !c.Resume {
		c.Source = record.Source(l.mode)
	}
	return c
}

// end leaves the reason empty, because the error already has the wording in which a record stores that.
func (l *line0140) end() call.Call {
	c := &call.End{Delivery: l.number, Outcome: call.Outcome(l.mode), Error: l.text, Took: l.time, Owed: l.id}
	l.decode(l.payload, &c.Reply)
	c.Retained = l.stamp == "retained"
	c.Counts = l.stamp == "counts" || c.Retained

	switch l.name {
	case incomplete0140:
		c.Incomplete = true
	case exhausted0140:
		c.Exhausted = true
	default:
		c.Unread = l.name
	}
	return c
}

func (l *line0140) effect() call.Call {
	// The decision for an undo is sent like an effect. Its start only asks whether the delivery may go on.
	if codec.IsUndoEntry(l.name, l.id) {
		return &call.Renew{Delivery: l.number, Commits: true}
	}

	digest, _ := strconv.ParseUint(l.stamp, 16, 64) // Only a part has one.
	return &call.Effect{Delivery: l.number, Name: l.name, ID: l.id, Nested: l.mode == "nested", Digest: digest}
}

func (l *line0140) effectEnd() call.Call {
	if codec.IsUndoEntry(l.name, l.id) {
		undo := codec.UndoIn(&record.Effect{Result: l.payload})
		if !undo.IsDecided() { // The library withdraws its decision, or confirms that of an earlier delivery.
			return nil
		}
		return &call.Undo{Delivery: l.number, Name: undo.Name, ID: undo.ID}
	}

	c := &call.EffectEnd{Delivery: l.number, Name: l.name, ID: l.id, Outcome: call.Outcome(l.mode), Took: l.time}
	c.Result = l.payload
	c.NotCalled = l.stamp == "not-called"
	if l.mode == "unknown" {
		c.Outcome = call.Unstored
	}

	if c.Outcome == call.Completed {
		c.Incomplete = l.text == incomplete0140
	} else {
		c.Error = l.text
	}
	return c
}

func (l *line0140) publish() call.Call {
	c := &call.Publish{Delivery: l.number, Name: l.name, Instance: l.text, Run: l.id, Parcel: l.stamp}
	l.decode(l.payload, &c.Digest)
	c.Listed = l.mode == "listed"
	c.OnSlave = l.mode == "on-slave"
	c.Begun = l.mode == "begun"
	return c
}

// notice is like call for the operations that are notices today.
func (l *line0140) notice() call.Call {
	isWithdrawn := l.mode == "withdrawn"
	switch {
	case l.op == "invalid":
		return &call.InvalidID{Workflow: l.name, Error: l.text}
	case l.op == "mistake":
		kind := call.MistakeKind(l.mode)
		return &call.Mistake{Kind: kind, Workflow: l.name, Message: l.id, Effect: l.stamp, Path: l.text}
	case l.op == "circling" && isWithdrawn:
		return &call.CirclingEnd{Workflow: l.name, Message: l.id}
	case l.op == "circling":
		return &call.Circling{Workflow: l.name, Message: l.id, Topic: l.text, Lap: l.time}
	case l.op == "source" && isWithdrawn:
		return &call.SourceEnd{Consumer: l.number}
	case l.op == "source":
		return l.source()
	case l.op == "failed-files":
		c := &call.FailedFiles{Consumer: l.number, Newest: l.id, Age: l.time}
		l.decode([]byte(l.stamp), &c.Count)
		return c
	case l.op == "rehearsal" && l.mode == "warning":
		return &call.RehearsalWarning{Workflow: l.name, Text: l.text}
	case l.op == "rehearsal" && l.mode == "omitted":
		return &call.RehearsalOmission{Delivery: l.number, Text: l.text}
	case l.op == "rehearsal": // The library only shows that it compares the runs of a handler.
		return nil
	}

	l.err = errLine0140
	return nil
}

func (l *line0140) source() call.Call {
	var details struct {
		Remedy  string
		Waiting int
	}
	l.decode(l.payload, &details)

	c := &call.Source{Consumer: l.number, Workflow: l.name, State: call.SourceState(l.mode), Lasted: l.time}
	c.Remedy = details.Remedy
	c.WaitingFiles = details.Waiting
	l.decode([]byte(l.stamp), &c.Redelivery)
	c.Redelivery *= time.Second
	if l.mode == "failed" {
		c.State = call.Unreadable
	}

	if folder, isFolder := strings.CutPrefix(l.id, "file://"); isFolder {
		c.Folder = folder
	} else {
		c.Brokers = l.id
	}

	if c.State == call.Reading {
		c.Advice = l.text
	} else {
		c.Error = l.text
	}
	return c
}

// progress0140 lists the undos and the checkpoints among the results, in the form in which a journal stores them.
func progress0140(p ledger.Progress) ledger.Progress {
	results := slices.Clip(p.Results)
	add := func(e record.Effect) {
		results = append(results, ledger.Result{Name: e.Name, ID: e.ID, Value: e.Result})
	}

	for _, undo := range p.Undos {
		add(codec.UndoEntry(new(codec.NewUndo(undo.Name, undo.ID))))
	}
	for _, checkpoint := range p.Checkpoints {
		add(codec.CheckpointEntry(&checkpoint))
	}
	return ledger.Progress{Results: results}
}
