package ledger

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// In the stream of steps, a call is a line with these fields after the tag and the flag d. Tabs separate them, and
// PROTOCOL.md §12.5 describes them.
//
//	OP DELIVERY MODE "name" "id" "text" "stamp" MICROSECONDS PAYLOAD-IN-BASE64
const lineFields = 9

// modes lists the modes that each operation accepts.
var modes = map[Op][]Mode{
	OpBegin:     {"", Repeats, Ordered, Resume, Again, Once},
	OpEffect:    {"", Nested},
	OpEffectEnd: {Completed, Failed, Permanent, Unknown, Withdrawn},
	OpStep:      {"channel", "workflow", "consumer", "service", "producer"},
	OpStepEnd:   {Completed, Failed},
	OpEach:      {"", Completed},
	OpRenew:     {""},
	OpResults:   {""},
	OpRehearsal: {"", Warning, Omitted},
	OpEnd:       {Completed, Failed, Permanent, Interrupted},
	OpLease:     {""},
	OpInner:     {"", Completed, Failed, Permanent},
	OpInvalid:   {""},
	OpDue:       {""},
	OpSource:    {Reading, Waiting, Absent, Failed, Withdrawn},
	OpExhausted: {""},
	OpCircling:  {"", Withdrawn},
	OpSignal:    {""},
	OpWork:      {""},
	OpWorkEnd:   {""},

	OpPublish:    {"", Begun, Listed, OnSlave},
	OpPublishEnd: {Completed, Failed, Withdrawn},
	OpCommit:     {""},
	OpSeen:       {""},

	OpMistake:     {FailedEffect, LateEffect, NestedWrite, ReusedID, ChangedRequest},
	OpReported:    {""},
	OpFailedFiles: {""},
}

// These are the stamps of an OpEnd with Call.Counts or Call.Retained. The second implies the first, because a success
// or a permanent error is always the handler's own.
const (
	countsMarker   = "counts"
	retainedMarker = "retained"
)

// notCalledMarker is the stamp of an OpEffectEnd with Call.NotCalled.
const notCalledMarker = "not-called"

// packed contains the fields of a line whose meaning depends on the operation.
type packed struct {
	name, id, text, stamp string
	time                  time.Duration
}

// sourcePayload is the payload of an OpSource.
type sourcePayload struct {
	Remedy  string `json:"remedy"`
	Waiting int    `json:"waiting,omitempty"`
}

// pack puts the fields that the call's operation uses into the general fields of a line.
func (c *Call) pack() packed {
	p := packed{name: c.Workflow, id: c.Message, text: c.Error, time: c.Took}
	switch c.Op {
	case OpBegin:
		p.text = c.Fingerprint
		if c.IsReport() {
			p.text = c.Instance
		}
		p.stamp = c.Stamp
		p.time = c.Grace
	case OpEffect, OpEffectEnd, OpEach:
		if c.Digest != 0 {
			p.stamp = strconv.FormatUint(c.Digest, 16)
		} else if c.NotCalled {
			p.stamp = notCalledMarker
		}
		p.name = c.Effect
		p.id = c.EffectID
		if c.Incomplete {
			p.text = "(inner delivery)"
		}
	case OpStep, OpPublish:
		p = packed{name: c.Step, id: c.Run, text: c.Instance, stamp: c.Parcel}
	case OpStepEnd, OpPublishEnd:
		p.name = c.Step
		p.id = c.Run
		p.stamp = c.Parcel
	case OpEnd:
		p.name = codec.LooseText(c.loose())
		p.id = c.Owed
		if c.Retained {
			p.stamp = retainedMarker
		} else if c.Counts {
			p.stamp = countsMarker
		}
	case OpMistake:
		p.stamp = c.Effect
	case OpFailedFiles:
		p.stamp = strconv.Itoa(c.Count)
		p.time = c.Lasted
	case OpSource:
		p.id = c.Brokers
		p.text = cmp.Or(c.Error, c.Advice)
		p.time = c.Lasted
		if c.Mode != Withdrawn {
			p.stamp = strconv.FormatInt(int64(c.Redelivery/time.Second), 10)
		}
	}
	return p
}

// unpack is the reverse of pack. The call has its operation and its mode already.
func (c *Call) unpack(p *packed) {
	switch c.Op {
	case OpBegin:
		c.Workflow = p.name
		c.Message = p.id
		c.Stamp = p.stamp
		c.Grace = p.time
		if c.IsReport() {
			c.Instance = p.text
		} else {
			c.Fingerprint = p.text
		}
	case OpCircling:
		c.Workflow = p.name
		c.Message = p.id
		c.Error = p.text
		c.Took = p.time
	case OpDue, OpExhausted, OpInner, OpInvalid, OpReported, OpRehearsal, OpSeen:
		c.Workflow = p.name
		c.Message = p.id
		c.Error = p.text
	case OpEffect, OpEffectEnd, OpEach:
		if p.stamp != "" {
			c.Digest, _ = strconv.ParseUint(p.stamp, 16, 64) // any other stamp is ignored
		}
		c.NotCalled = p.stamp == notCalledMarker
		c.Effect = p.name
		c.EffectID = p.id
		c.Took = p.time
		if c.Mode == Completed {
			c.Incomplete = p.text == "(inner delivery)"
		} else {
			c.Error = p.text
		}
	case OpStep, OpPublish:
		c.Step = p.name
		c.Run = p.id
		c.Instance = p.text
		c.Parcel = p.stamp
	case OpStepEnd, OpPublishEnd:
		c.Step = p.name
		c.Run = p.id
		c.Parcel = p.stamp
		c.Error = p.text
		c.Took = p.time
	case OpEnd:
		c.Incomplete = p.name == "(inner delivery)"
		c.Exhausted = p.name == "(exhausted)"
		if !c.Incomplete && !c.Exhausted {
			c.Unread = p.name
		}
		c.Owed = p.id
		c.Retained = p.stamp == retainedMarker
		c.Counts = p.stamp == countsMarker || c.Retained
		c.Error = p.text
		c.Took = p.time
	case OpMistake:
		c.Workflow = p.name
		c.Message = p.id
		c.Effect = p.stamp
		c.Error = p.text
	case OpFailedFiles:
		c.Workflow = p.name
		c.Message = p.id
		c.Count, _ = strconv.Atoi(p.stamp) // any other stamp reports no files
		c.Lasted = p.time
	case OpSource:
		seconds, _ := strconv.ParseUint(p.stamp, 10, 32) // an empty stamp means 0
		c.Workflow = p.name
		c.Brokers = p.id
		c.Lasted = p.time
		c.Redelivery = time.Duration(seconds) * time.Second
		if c.Mode == Reading {
			c.Advice = p.text
		} else {
			c.Error = p.text
		}
	}
}

// AppendLine appends the fields of a call to b.
func (c *Call) AppendLine(b []byte) []byte {
	p := c.pack()
	b = strconv.AppendUint(append(append(b, c.Op...), '\t'), c.Delivery, 10)
	b = append(append(b, '\t'), c.Mode...)
	for _, text := range [...]string{p.name, p.id, p.text, p.stamp} {
		b = stream.Quote(append(b, '\t'), text)
	}
	b = strconv.AppendInt(append(b, '\t'), p.time.Microseconds(), 10)

	// The payload is the result of an effect, the reply of an OpEnd, the options of an OpBegin, the digest of an
	// OpPublish, or the remedy and the count of an OpSource.
	payload := []byte(c.Result)
	if reply := storableReply(c.Reply); len(reply.Head)+len(reply.Body) > 0 || reply.Cut {
		payload, _ = json.Marshal(reply) // it has only bytes and a flag
	}
	if c.Remedy != "" || (c.Op == OpSource && c.Count > 0) {
		payload, _ = json.Marshal(sourcePayload{c.Remedy, c.Count}) // it has only a text and a number
	}
	if c.Op == OpPublish && c.Fingerprint != "" {
		payload = stream.Quote(nil, c.Fingerprint)
	}

	hasRetries := c.Attempts > 0 || c.Redelivers
	if hasRetries || c.Remember > 0 || len(c.Payload) > 0 {
		options := beginOptions{c.Remember.Milliseconds(), c.Attempts, c.Redelivers, c.Payload}
		payload, _ = json.Marshal(options) // it has only numbers, a flag and bytes
	}

	return base64.StdEncoding.AppendEncode(append(b, '\t'), payload)
}

// ParseLine decodes and validates the fields of a call.
func ParseLine(line []byte) (c Call, err error) {
	if bytes.Count(line, []byte{'\t'}) != lineFields-1 || !utf8.Valid(line) {
		return Call{}, fmt.Errorf("a call has %d fields of UTF-8 after its flag, with tabs between them", lineFields)
	}

	next := func() (field []byte) {
		field, line, _ = bytes.Cut(line, []byte{'\t'})
		return field
	}

	c.Op = Op(next())
	if c.Delivery, err = strconv.ParseUint(string(next()), 10, 63); err != nil {
		return Call{}, errors.New("the number of the delivery is not decimal")
	}
	c.Mode = Mode(next())

	var p packed
	for _, text := range [...]*string{&p.name, &p.id, &p.text, &p.stamp} {
		var ok bool
		if *text, ok = stream.Unquote(next()); !ok {
			return Call{}, errors.New("name, id, text and stamp must be JSON strings")
		}
	}

	took, err := strconv.ParseUint(string(next()), 10, 52)
	if err != nil {
		return Call{}, errors.New("the time is not a decimal number of microseconds")
	}
	p.time = time.Duration(took) * time.Microsecond
	c.unpack(&p)

	if err := c.setPayload(line); err != nil {
		return Call{}, err
	}
	err = c.check(&p)
	return c, err
}

// setPayload decodes the last field of a line, whose meaning depends on the call's operation.
func (c *Call) setPayload(field []byte) error {
	payload, err := base64.StdEncoding.AppendDecode(nil, field)
	switch {
	case err != nil:
		return errors.New("the payload is not base64")
	case len(payload) == 0:
		return nil
	case c.Op == OpSource:
		var source sourcePayload
		if json.Unmarshal(payload, &source) == nil {
			c.Remedy = source.Remedy
			c.Count = source.Waiting
			return nil
		}
	case c.Op == OpEffectEnd && json.Valid(payload):
		c.Result = payload
		return nil
	case c.Op == OpBegin:
		var options beginOptions
		if json.Unmarshal(payload, &options) == nil && options.RememberMs >= 0 {
			c.Remember = options.remember()
			c.Attempts = options.Attempts
			c.Redelivers = options.Redelivers
			c.Payload = options.Payload
			return nil
		}
	case c.Op == OpPublish:
		if digest, ok := stream.Unquote(payload); ok {
			c.Fingerprint = digest
			return nil
		}
	case c.Op == OpEnd:
		if reply, err := parseReply(payload); err == nil {
			c.Reply = reply
			return nil
		}
	}
	return errors.New("the payload must be the JSON of an effect's result, or of the reply with an end")
}

// check returns an error if a parsed call has an unknown operation or mode, or a field that is missing or too long.
func (c *Call) check(p *packed) error {
	accepted, known := modes[c.Op]
	maxName := MaxName
	maxID := MaxName
	if slices.Contains([]Op{OpBegin, OpExhausted, OpInner, OpMistake, OpFailedFiles, OpCircling}, c.Op) {
		maxID = MaxID
	}
	if c.IsReport() || slices.Contains([]Op{OpStep, OpPublish, OpPublishEnd, OpSeen}, c.Op) {
		maxName = MaxReported
		maxID = MaxReported
	}
	needsName := []Op{OpBegin, OpEffect, OpStep, OpPublish, OpDue, OpSource, OpExhausted}

	switch {
	case !known:
		return fmt.Errorf("the operation %.64q is unknown", c.Op)
	case !slices.Contains(accepted, c.Mode):
		return fmt.Errorf("the mode of %s is %.64q, and must be one of %q", c.Op, c.Mode, accepted)
	case p.name == "" && slices.Contains(needsName, c.Op):
		return fmt.Errorf("%s needs a name", c.Op)
	case len(p.name) > maxName || len(p.id) > maxID:
		return fmt.Errorf("a name can have %d bytes, and this id %d", maxName, maxID)
	case c.Op == OpEach && p.name == "":
		return errors.New("the parts need a name")
	case c.Op == OpExhausted && p.id == "":
		return errors.New("a message needs an id")
	case c.Op == OpBegin && (p.id == "" || max(len(c.Fingerprint), len(c.Stamp)) > delivery.MaxStamp):
		return fmt.Errorf("a message needs an id, and its fingerprint and stamp can have %d bytes", delivery.MaxStamp)
	}
	return nil
}

// AppendLine appends what follows the milliseconds in the answer's line. That is nothing for most answers.
func (a *Answer) AppendLine(b []byte) []byte {
	hasText := len(a.State)+len(a.Warning)+len(a.WhyNotRemembered) > 0
	describesLease := len(a.Excluded) > 0 || a.StopMs > 0
	describesAttempt := a.Attempt > 0 || a.Rehearse
	describesMessage := a.Begun || a.SetAside || describesAttempt
	hasDetails := hasText || describesLease || describesMessage
	if !hasDetails && len(a.Due)+len(a.Reported) == 0 {
		return b
	}

	text, _ := json.Marshal(*a) // its results were valid JSON when they were stored
	return append(append(b, '\t'), text...)
}
