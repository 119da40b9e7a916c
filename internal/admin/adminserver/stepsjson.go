package adminserver

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// maxTook is the longest duration of a step that a report can state.
const maxTook = 365 * 24 * time.Hour

// parseSteps decodes one step or a JSON array of steps. It rejects unknown, duplicate and wrongly capitalized
// field names, because such a mistake would otherwise go unnoticed until a master crashes.
func parseSteps(b []byte) ([]admin.Step, error) {
	if !utf8.Valid(b) {
		return nil, admin.Usage("the body is not UTF-8", "a payload of other bytes goes in base64, see payloadEncoding")
	}

	list := make([]json.RawMessage, 1)
	var into any = &list[0]
	if bytes.HasPrefix(bytes.TrimSpace(b), []byte("[")) {
		into = &list
	}
	if err := json.Unmarshal(b, into); err != nil {
		return nil, admin.Usage("the body is no JSON: "+err.Error(),
			`send one step, such as {"id":"m-1","kind":"service","step":"validate","phase":"started"}, `+
				"or an array of them")
	}
	if len(list) > maxSteps {
		return nil, &admin.Error{
			Kind:   admin.KindTooLarge,
			Detail: fmt.Sprintf("there are more than %d steps", maxSteps),
			Mend:   "send the remaining steps in another request",
		}
	}

	steps := make([]admin.Step, len(list))
	for i, raw := range list {
		if err := parseStep(&steps[i], raw); err != nil {
			if e, ok := errors.AsType[*admin.Error](err); ok {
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
		"digest", "parcel", "tookUs", "repeats", "stamp", "commit", "labels",
	}
	stepKinds = []string{
		admin.StepWorkflow, admin.StepChannel, admin.StepConsumer, admin.StepService, admin.StepProducer,
	}
	stepPhases = []string{admin.StepStarted, admin.StepCompleted, admin.StepFailed}
)

// parseStep decodes and validates one step.
func parseStep(s *admin.Step, raw []byte) error {
	if err := json.Unmarshal(raw, s); err != nil {
		return admin.Usage(strings.TrimPrefix(err.Error(), "json: "), "")
	}
	if wrong := wrongFields(raw); len(wrong) > 0 {
		return admin.Usage(fmt.Sprintf("the field %.64q is unknown, null, or given twice", slices.Min(wrong)),
			"known are: "+strings.Join(stepFields, ", "))
	}
	return checkStep(s)
}

// wrongFields returns the names of a step's fields that are unknown, null or given twice. json.Unmarshal accepts those.
func wrongFields(step []byte) (wrong []string) {
	// The caller has decoded the same text, so reading it cannot fail.
	dec := jsontext.NewDecoder(bytes.NewBuffer(step), json.DefaultOptionsV1())
	_, _ = dec.ReadToken() // the opening brace

	given := 0 // a bit for each field that was given
	for dec.PeekKind() == jsontext.KindString {
		token, _ := dec.ReadToken()
		name := token.String()
		field := slices.Index(stepFields, name)
		if field < 0 || given&(1<<field) != 0 || dec.PeekKind() == jsontext.KindNull {
			wrong = append(wrong, name)
		} else {
			given |= 1 << field
		}
		_ = dec.SkipValue()
	}
	return wrong
}

// checkStep returns an error if the fields of the step contradict each other.
func checkStep(s *admin.Step) error {
	begins := s.Phase == admin.StepStarted
	switch {
	case !slices.Contains(stepKinds, s.Kind):
		return admin.Usage(fmt.Sprintf("kind is %.64q", s.Kind), "write one of: "+strings.Join(stepKinds, ", "))
	case !slices.Contains(stepPhases, s.Phase):
		return admin.Usage(fmt.Sprintf("phase is %.64q", s.Phase), "write one of: "+strings.Join(stepPhases, ", "))
	case s.ID == "" || s.Step == "":
		return admin.Usage("id or step is missing or empty", "")
	case max(len(s.ID), len(s.Step), len(s.Instance)) > codec.MaxName:
		detail := fmt.Sprintf("id, step or instance has more than %d bytes", codec.MaxName)
		return &admin.Error{Kind: admin.KindTooLarge, Detail: detail}
	case s.Error != "" && s.Phase != admin.StepFailed:
		return admin.Usage(`the field "error" is set although the step did not fail`,
			`write "phase":"failed", or leave it out`)
	case s.Fence && (s.Kind != admin.StepProducer || !begins):
		return admin.Usage(`the field "fence" can be set only at the start of a producer`, "leave it out elsewhere")
	case s.Alone && !s.Fence:
		return admin.Usage(`the field "alone" can be set only beside "fence"`, "leave it out elsewhere")
	case s.Digest != "" && (s.Kind != admin.StepProducer || !begins):
		return admin.Usage(`the field "digest" can be set only at the start of a producer`, "leave it out elsewhere")
	case len(s.Digest) > codec.MaxDigest:
		return admin.Usage(fmt.Sprintf("digest has more than %d bytes", codec.MaxDigest), "send a hash of the content")
	case s.RefusesDuplicates() && (s.Kind != admin.StepWorkflow || !begins):
		return admin.Usage(`the field "once" can be set only at the start of a workflow`, "leave it out elsewhere")
	case s.Payload != "" && (s.Kind != admin.StepWorkflow || !begins):
		return admin.Usage(`the field "payload" can be set only at the start of a workflow`, "leave it out elsewhere")
	}

	if _, err := admin.DecodeKey(s.Payload, s.PayloadEncoding); err != nil {
		return err
	}
	if err := checkTook(s); err != nil {
		return err
	}
	if err := checkLabels(s.Labels); err != nil {
		return err
	}
	return checkExtras(s)
}

func checkLabels(labels map[string]string) error {
	if len(labels) > record.MaxLabels {
		return admin.Usage(fmt.Sprintf("there are more than %d labels", record.MaxLabels), "")
	}

	for name, value := range labels {
		if err := (record.Label{Name: name, Value: value}).Check(); err != nil {
			return admin.Usage(err.Error(), "")
		}
	}
	return nil
}

func checkTook(s *admin.Step) error {
	if s.TookUs == nil {
		return nil
	}

	switch {
	case s.Phase != admin.StepCompleted && s.Phase != admin.StepFailed:
		return admin.Usage(`the field "tookUs" can be set only at the end of a step`, "leave it out elsewhere")
	case *s.TookUs < 0 || *s.TookUs > maxTook.Microseconds():
		return admin.Usage(fmt.Sprintf("tookUs is %d", *s.TookUs),
			"send the step's time in microseconds, from 0 to a year")
	}
	return nil
}

// checkExtras checks the fields Parcel, Stamp, Commit and Repeats.
func checkExtras(s *admin.Step) error {
	beginsProducer := s.Kind == admin.StepProducer && s.Phase == admin.StepStarted
	beginsWorkflow := s.Kind == admin.StepWorkflow && s.Phase == admin.StepStarted

	switch {
	case s.Parcel != "" && !beginsProducer:
		return admin.Usage(`the field "parcel" can be set only at the start of a producer`, "leave it out elsewhere")
	case beginsProducer && max(len(s.Parcel), len(s.Stamp)) > codec.MaxName:
		return &admin.Error{
			Kind:   admin.KindTooLarge,
			Detail: fmt.Sprintf("parcel has more than %d bytes", codec.MaxName),
		}
	case beginsProducer && !s.Commit && !s.Repeats:
		return nil // the stamp of a producer is the id of a parcel, so the rules for stamps do not apply
	case s.Commit && s.Kind != admin.StepWorkflow:
		return admin.Usage(`the field "commit" can be set only for a workflow`, "leave it out elsewhere")
	case (s.Repeats || s.Stamp != "") && !beginsWorkflow:
		return admin.Usage(`the fields "repeats" and "stamp" can be set only at the start of a workflow`,
			"leave them out elsewhere")
	case len(s.Stamp) > delivery.MaxStamp:
		return admin.Usage(fmt.Sprintf("stamp has more than %d bytes", delivery.MaxStamp), "send a hash of it")
	}
	return nil
}
