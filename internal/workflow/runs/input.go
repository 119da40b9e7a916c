package runs

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// checkSameInput returns an error if the repeated start n has another input than the stored run.
func (s store) checkSameInput(rec *Record, n flowapi.Run) error {
	stored := rec.InputDigest
	if stored == "" {
		stored = s.digestFromJournal(rec)
	}

	if stored == "" || stored == digestInput(n.Input) {
		return nil
	}
	return differsError(n)
}

// differsError returns the API error for a start whose input differs from that of the run with its id.
func differsError(n flowapi.Run) error {
	return apierror.New(admin.KindDiffers,
		fmt.Sprintf("the run %q exists with another input, so nothing was started", keyOf(n)),
		"give other work an id of its own, or accept this error if a repeated input may vary")
}

// isDiffers reports whether an error comes from differsError.
func isDiffers(err error) bool { return admin.KindOf(err) == admin.KindDiffers }

// digestFromJournal returns the digest of a run's input, or "" if the page with that input was evicted. It serves the
// runs that release 0.13.0 or an earlier one has written, whose header has no digest.
func (s store) digestFromJournal(rec *Record) string {
	lines := rec.tail
	if rec.Pages > 0 { // The first event always fits into the first page.
		page, _ := s.get(pageKey(rec.Message.ID, 1))
		lines = bytes.TrimPrefix(page.Payload, []byte(pageMark))
	}

	var started Event
	line, _, _ := bytes.Cut(lines, []byte("\n"))
	if json.Unmarshal(line, &started) != nil {
		return ""
	}
	return digestInput(started.Value)
}

// digestInput returns a short text that is equal for inputs that mean the same. Their spelling and the order of keys do
// not count. Neither do empty fields, because a new release of the program may have added some between a start and its
// repetition. Digests are stored, so the formula must never change.
func digestInput(input json.RawMessage) string {
	const size = 6 // The archive has room for no more bytes.
	sum := sha256.Sum256(appendCanonical(make([]byte, 0, len(input)), decodeInput(input)))
	return hex.EncodeToString(sum[:size])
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
		return canonicalNumber(v) == "0"
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return true
}

// appendCanonical appends a decoded value in a form that only equal values share.
func appendCanonical(b []byte, value any) []byte {
	switch v := value.(type) {
	case bool:
		return strconv.AppendBool(b, v)
	case string:
		b = binary.AppendUvarint(append(b, '"'), uint64(len(v)))
		return append(b, v...)
	case json.Number:
		return append(append(b, canonicalNumber(v)...), ',')
	case []any:
		b = append(b, '[')
		for _, item := range v {
			b = appendCanonical(b, item)
		}
		return append(b, ']')
	case map[string]any:
		b = append(b, '{')
		for _, name := range slices.Sorted(maps.Keys(v)) {
			b = appendCanonical(appendCanonical(b, name), v[name])
		}
		return append(b, '}')
	}
	return append(b, "null"...)
}

// canonicalNumber returns one spelling for equal numbers, such as 5e1 for 50 and 50.0. A float64 would confuse large
// ids.
func canonicalNumber(n json.Number) string {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(string(n)), "e")
	power, err := strconv.ParseInt(cmp.Or(exponent, "0"), 10, 32)
	if err != nil {
		return string(n)
	}

	unsigned, isNegative := strings.CutPrefix(mantissa, "-")
	whole, fraction, _ := strings.Cut(unsigned, ".")
	padded := strings.TrimLeft(whole+fraction, "0")
	digits := strings.TrimRight(padded, "0")
	if digits == "" {
		return "0"
	}

	power += int64(len(padded) - len(digits) - len(fraction))
	if isNegative {
		digits = "-" + digits
	}
	return digits + "e" + strconv.FormatInt(power, 10)
}
