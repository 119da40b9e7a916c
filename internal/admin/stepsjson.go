package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// maxTook is the longest duration of a step that a report can state.
const maxTook = 365 * 24 * time.Hour

// parseSteps decodes one step or a JSON array of steps. It rejects unknown, duplicate and wrongly capitalized
// field names, because such a mistake would otherwise go unnoticed until a master crashes.
func parseSteps(b []byte) ([]Step, error) {
	if !utf8.Valid(b) {
		return nil, usage("the body is not UTF-8", "a payload of other bytes goes in base64, see payloadEncoding")
	}

	list := make([]json.RawMessage, 1)
	var into any = &list[0]
	if bytes.HasPrefix(bytes.TrimSpace(b), []byte("[")) {
		into = &list
	}
	if err := json.Unmarshal(b, into); err != nil {
		return nil, usage("the body is no JSON: "+err.Error(),
			`send one step, such as {"id":"m-1","kind":"service","step":"validate","phase":"started"}, `+
				"or an array of them")
	}
	if len(list) > maxSteps {
		return nil, &Error{
			Kind:   KindTooLarge,
			Detail: fmt.Sprintf("there are more than %d steps", maxSteps),
			Mend:   "send the remaining steps in another request",
		}
	}

	steps := make([]Step, len(list))
	names := json.NewDecoder(bytes.NewReader(b))
	if into == &list {
		_, _ = names.Token() // skips the opening bracket
	}
	for i, raw := range list {
		if err := steps[i].parse(raw, names); err != nil {
			if e, ok := errors.AsType[*Error](err); ok {
				e.Detail = fmt.Sprintf("steps[%d]: %s", i, e.Detail)
			}
			return nil, err
		}
	}
	return steps, nil
}

var (
	stepFields = []string{
		"id", "kind", "step", "instance", "phase", "error", "fence", "alone", "once", "payload", "payloadEncoding",
		"digest", "parcel", "tookUs", "repeats", "stamp", "commit",
	}
	stepKinds  = []string{StepWorkflow, StepChannel, StepConsumer, StepService, StepProducer}
	stepPhases = []string{StepStarted, StepCompleted, StepFailed}
)

// parse decodes and validates one step from raw. To check the field names, it reads the same step again from
// the decoder p, which must be positioned at its start.
func (s *Step) parse(raw []byte, p *json.Decoder) error {
	if err := json.Unmarshal(raw, s); err != nil {
		return usage(strings.TrimPrefix(err.Error(), "json: "), "")
	}

	// Reject unknown and duplicate fields, which json.Unmarshal accepts. The loop need not skip nested
	// values: all known fields are scalars, and it stops at the first unknown one.
	given := 0       // a bit for each field that was given
	_, _ = p.Token() // skips the opening brace
	for p.More() {
		token, _ := p.Token()
		name, _ := token.(string)
		value, _ := p.Token()
		field := slices.Index(stepFields, name)
		if field < 0 || given&(1<<field) != 0 || value == nil {
			return usage(fmt.Sprintf("the field %.64q is unknown, null, or given twice", name),
				"known are: "+strings.Join(stepFields, ", "))
		}
		given |= 1 << field
	}
	_, _ = p.Token() // skips the closing brace
	return s.check()
}

// check returns an error if the fields of the step contradict each other.
func (s *Step) check() error {
	begins := s.Phase == StepStarted
	switch {
	case !slices.Contains(stepKinds, s.Kind):
		return usage(fmt.Sprintf("kind is %.64q", s.Kind), "write one of: "+strings.Join(stepKinds, ", "))
	case !slices.Contains(stepPhases, s.Phase) && (s.Phase != phaseRunning || !s.Commit):
		return usage(fmt.Sprintf("phase is %.64q", s.Phase), "write one of: "+strings.Join(stepPhases, ", "))
	case s.ID == "" || s.Step == "":
		return usage("id or step is missing or empty", "")
	case max(len(s.ID), len(s.Step), len(s.Instance)) > mirror.MaxName:
		detail := fmt.Sprintf("id, step or instance has more than %d bytes", mirror.MaxName)
		return &Error{Kind: KindTooLarge, Detail: detail}
	case s.Error != "" && s.Phase != StepFailed:
		return usage(`the field "error" is set although the step did not fail`,
			`write "phase":"failed", or leave it out`)
	case s.Fence && (s.Kind != StepProducer || !begins):
		return usage(`the field "fence" can be set only at the start of a producer`, "leave it out elsewhere")
	case s.Alone && !s.Fence:
		return usage(`the field "alone" can be set only beside "fence"`, "leave it out elsewhere")
	case s.Digest != "" && (s.Kind != StepProducer || !begins):
		return usage(`the field "digest" can be set only at the start of a producer`, "leave it out elsewhere")
	case len(s.Digest) > mirror.MaxDigest:
		return usage(fmt.Sprintf("digest has more than %d bytes", mirror.MaxDigest), "send a hash of the content")
	case s.Once && (s.Kind != StepWorkflow || !begins):
		return usage(`the field "once" can be set only at the start of a workflow`, "leave it out elsewhere")
	case s.Payload != "" && (s.Kind != StepWorkflow || !begins):
		return usage(`the field "payload" can be set only at the start of a workflow`, "leave it out elsewhere")
	}

	if _, err := decodeKey(s.Payload, s.PayloadEncoding); err != nil {
		return err
	}
	if err := s.checkTook(); err != nil {
		return err
	}
	return s.checkExtras()
}

func (s *Step) checkTook() error {
	if s.TookUs == nil {
		return nil
	}

	switch {
	case s.Phase != StepCompleted && s.Phase != StepFailed:
		return usage(`the field "tookUs" can be set only at the end of a step`, "leave it out elsewhere")
	case *s.TookUs < 0 || *s.TookUs > maxTook.Microseconds():
		return usage(fmt.Sprintf("tookUs is %d", *s.TookUs), "send the step's time in microseconds, from 0 to a year")
	}
	return nil
}

// checkExtras checks the fields Parcel, Stamp, Commit and Repeats.
func (s *Step) checkExtras() error {
	beginsProducer := s.Kind == StepProducer && s.Phase == StepStarted
	beginsWorkflow := s.Kind == StepWorkflow && s.Phase == StepStarted

	switch {
	case s.Parcel != "" && !beginsProducer:
		return usage(`the field "parcel" can be set only at the start of a producer`, "leave it out elsewhere")
	case beginsProducer && max(len(s.Parcel), len(s.Stamp)) > mirror.MaxName:
		return &Error{Kind: KindTooLarge, Detail: fmt.Sprintf("parcel has more than %d bytes", mirror.MaxName)}
	case beginsProducer && !s.Commit && !s.Repeats:
		return nil // the stamp of a producer is the id of a parcel, so the rules for stamps do not apply
	case s.Commit && s.Kind != StepWorkflow:
		return usage(`the field "commit" can be set only for a workflow`, "leave it out elsewhere")
	case (s.Repeats || s.Stamp != "") && !beginsWorkflow:
		return usage(`the fields "repeats" and "stamp" can be set only at the start of a workflow`,
			"leave them out elsewhere")
	case len(s.Stamp) > delivery.MaxStamp:
		return usage(fmt.Sprintf("stamp has more than %d bytes", delivery.MaxStamp), "send a hash of it")
	}
	return nil
}
