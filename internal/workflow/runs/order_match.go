package runs

import (
	"bytes"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// OrderKeyMatcher recognises the stored runs with one order key.
type OrderKeyMatcher struct {
	key   string
	field []byte // This is the JSON field with the key, exactly as it appears in a stored header.
}

// MatchOrderKey returns a matcher for the runs with this order key.
func MatchOrderKey(key string) *OrderKeyMatcher {
	field := appendLine([]byte(`"orderKey":`), key)
	return &OrderKeyMatcher{key: key, field: bytes.TrimSpace(field)}
}

// Matches reports whether a message stores a run with the order key. A listing calls it for every message, so it first
// searches the raw header for the JSON field. A header that contains the field is then decoded, because a run's result
// can contain the same text.
func (o *OrderKeyMatcher) Matches(m *codec.Envelope) bool {
	line, _, _ := bytes.Cut(m.Payload, []byte("\n"))
	if !bytes.Contains(line, o.field) {
		return false
	}

	_, h, isRun := HeaderOf(m)
	return isRun && h.OrderKey == o.key
}
