package runs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/instance/internal/apierror"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// checkSameInput returns an error if the repeated start n has another input than the stored run. It accepts any input
// once the stored one has been evicted.
func (s store) checkSameInput(rec *Record, n flowapi.Run) error {
	stored, ok := s.input(rec)
	if !ok || isSameInput(stored, n.Input) {
		return nil
	}
	return apierror.New(flowapi.KindDiffers,
		fmt.Sprintf("the run %q exists with another input, so nothing was started", keyOf(n)),
		"give other work an id of its own, or accept this error if a repeated input may vary")
}

// isDiffers reports whether an error comes from checkSameInput.
func isDiffers(err error) bool { return admin.KindOf(err) == flowapi.KindDiffers }

// input returns the input of a run. It reads only the first event, which always fits into the first page.
func (s store) input(rec *Record) (_ json.RawMessage, ok bool) {
	lines := rec.tail
	if rec.Pages > 0 {
		page, _ := s.get(pageKey(rec.Message.ID, 1))
		lines = bytes.TrimPrefix(page.Payload, []byte(pageMark))
	}

	var started Event
	line, _, _ := bytes.Cut(lines, []byte("\n"))
	err := json.Unmarshal(line, &started)
	return started.Value, err == nil
}

// isSameInput reports whether two inputs mean the same. Their spelling and the order of keys do not count. Neither do
// empty fields, because a new release of the program may have added some between a start and its repetition.
func isSameInput(a, b json.RawMessage) bool {
	return bytes.Equal(a, b) || isSameValue(decodeInput(a), decodeInput(b))
}

// decodeInput returns an input without its empty fields and arguments.
func decodeInput(input json.RawMessage) (value any) {
	dec := json.NewDecoder(bytes.NewReader(input))
	dec.UseNumber()
	_ = dec.Decode(&value) // An input is valid JSON, or is missing and then counts as null.
	dropEmptyFields(value)

	// Python sends a single argument as the input itself, and packs it once a keyword argument is added.
	packed, _ := value.(map[string]any)
	if args, _ := packed["args"].([]any); len(packed) == 1 && len(args) == 1 {
		return args[0]
	}
	return value
}

// pythonUnset is the field in which the Python package lists the fields that were not given.
const pythonUnset = "$unset"

// dropEmptyFields deletes the empty fields from all objects in a decoded value.
func dropEmptyFields(value any) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			dropEmptyFields(item)
		}
	case map[string]any:
		for name, field := range v {
			dropEmptyFields(field)
			if isEmpty(field) || name == pythonUnset {
				delete(v, name)
			}
		}
	}
}

// zeroTime is the JSON of Go's zero time.Time.
const zeroTime = "0001-01-01T00:00:00Z"

// isEmpty reports whether a decoded value is the zero value of its type.
func isEmpty(value any) bool {
	switch v := value.(type) {
	case bool:
		return !v
	case string:
		return v == "" || v == zeroTime
	case json.Number:
		return isSameNumber(v, "0")
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return true
}

// isSameValue reports whether two decoded values are equal.
func isSameValue(a, b any) bool {
	switch x := a.(type) {
	case json.Number:
		y, ok := b.(json.Number)
		return ok && isSameNumber(x, y)
	case []any:
		y, ok := b.([]any)
		return ok && slices.EqualFunc(x, y, isSameValue)
	case map[string]any:
		y, ok := b.(map[string]any)
		return ok && maps.EqualFunc(x, y, isSameValue)
	}
	return a == b
}

// isSameNumber reports whether two numbers are equal, such as 5 and 5.0. A float64 would confuse large ids.
func isSameNumber(a, b json.Number) bool {
	// The precision, in bits, is enough to distinguish all numbers of that length.
	const maxLength, precision = 64, 256
	if a == b || max(len(a), len(b)) > maxLength {
		return a == b
	}

	x, _, errX := big.ParseFloat(string(a), 10, precision, big.ToNearestEven)
	y, _, errY := big.ParseFloat(string(b), 10, precision, big.ToNearestEven)
	return errX == nil && errY == nil && x.Cmp(y) == 0
}
