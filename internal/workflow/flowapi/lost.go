package flowapi

import "bytes"

// A step whose result cannot be stored completes with a placeholder that begins with one of these texts, and contains
// the reason.
const (
	LostInGo     = `{"$go":"lost",`
	lostInPython = `{"$python":"lost",`
)

// IsLost reports whether the result of a step is the placeholder for a result that could not be stored.
func IsLost(result []byte) bool {
	return bytes.HasPrefix(result, []byte(LostInGo)) || bytes.HasPrefix(result, []byte(lostInPython))
}
