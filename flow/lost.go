package flow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// lostPrefix begins the placeholder that is stored for a completed step whose result cannot be stored.
const lostPrefix = flowapi.LostInGo + `"value":`

// encodeStep returns the result of a step as JSON. If the result cannot be stored, it returns a placeholder with the
// reason. It never fails, because a failure would repeat the step's effect, which only an operator may decide.
func encodeStep[T any](slot string, v T) json.RawMessage {
	b, err := encode("the result of the step "+slot, v)
	if err != nil {
		why, _ := json.Marshal(fmt.Sprintf("%.1000s", err)) // a string always has a form in JSON
		return fmt.Appendf(nil, "%s%s}", lostPrefix, why)
	}
	return b
}

// needsResult reports whether a workflow needs the stored result of a step of the type T. Only struct{} carries no
// data, so a run can go on if such a result was lost.
func needsResult[T any]() bool { return reflect.TypeFor[T]() != reflect.TypeFor[struct{}]() }

// outcome returns the stored outcome of a call. It returns false if there is none, or if the step has to run again
// because its result could not be stored. The caller holds mu.
func (a *attempt) outcome(slot string, e *stepCall) (_ flowapi.Outcome, known bool) {
	if o, recorded := a.task.Steps[slot]; recorded && (!o.Repeat || !e.needsResult) {
		return o, true
	}
	if a.timeouts.pass(slot, e) {
		return flowapi.Outcome{State: flowapi.Done}, true
	}
	return flowapi.Outcome{}, false
}

// decodeStep returns the stored result of a step. For a result that could not be stored, it returns an error unless T
// is struct{}.
func decodeStep[T any](slot string, b json.RawMessage) (v T, err error) {
	if !bytes.HasPrefix(b, []byte(lostPrefix)) {
		if v, err = decodeInRun[T](b); err != nil {
			err = fmt.Errorf("the stored result of the step %s does not fit the type %T: %w", slot, v, err)
		}
		return v, err
	}

	if !needsResult[T]() {
		return v, nil
	}

	var lost struct{ Value string }
	_ = json.Unmarshal(b, &lost) // the advice holds without the reason too
	return v, fmt.Errorf("%s%s: mend its result and retry the run, which calls it again with the same key; "+
		"or make it return struct{} and retry the run, which goes on without the result",
		lost.Value, codec.WordRun(record.LostResult))
}
