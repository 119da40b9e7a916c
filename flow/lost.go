package flow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

// lostPrefix begins what stands for the result of a step that has completed, if that result cannot be stored.
const lostPrefix = `{"$go":"lost","value":`

// encodeStep returns what records that a step has completed. It never fails, or a retry would repeat the effect.
func encodeStep(slot string, v any) json.RawMessage {
	b, err := encode("the result of the step "+slot, v)
	if err != nil {
		why, _ := json.Marshal(fmt.Sprintf("%.1000s", err)) // a string always has a form in JSON
		return fmt.Appendf(nil, "%s%s}", lostPrefix, why)
	}
	return b
}

// decodeStep returns the result of a step. A lost one fits only the type struct{}.
func decodeStep[T any](slot string, b json.RawMessage) (v T, err error) {
	if !bytes.HasPrefix(b, []byte(lostPrefix)) {
		if v, err = decode[T](b); err != nil {
			err = fmt.Errorf("the stored result of the step %s does not fit the type %T: %w", slot, v, err)
		}
		return v, err
	}
	if reflect.TypeFor[T]() == reflect.TypeFor[struct{}]() {
		return v, nil
	}
	var lost struct{ Value string }
	_ = json.Unmarshal(b, &lost) // the advice holds without the reason too
	return v, fmt.Errorf("%s; the step has taken effect, and is not repeated: make it return struct{} "+
		"and retry the run, which goes on without the result, or cancel the run", lost.Value)
}
