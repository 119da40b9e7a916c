package flowapi

import "bytes"

// A step whose result cannot be stored completes with a mark that begins with one of these, and contains the reason.
const (
	LostInGo     = `{"$go":"lost",`
	lostInPython = `{"$python":"lost",`
)

// LostReason is a part of the reason of an OpGiveUp if the code needs such a result. A retry then sets Outcome.Repeat.
const LostReason = "; the step has taken effect"

// IsLost reports whether the result of a step is the mark for one that could not be stored.
func IsLost(result []byte) bool {
	return bytes.HasPrefix(result, []byte(LostInGo)) || bytes.HasPrefix(result, []byte(lostInPython))
}
