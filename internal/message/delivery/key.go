package delivery

import (
	"crypto/sha256"
	"fmt"
	"net/url"
)

// maxEscapedKey leaves room for the hash of the caller in a message id, which has at most 700 bytes.
const maxEscapedKey = 600

// EscapeKey returns the part of a request's id that stands for its idempotency key. Ids are stored, so the result must
// never change.
func EscapeKey(key string) string {
	if escaped := url.PathEscape(key); len(escaped) <= maxEscapedKey {
		return escaped
	}
	sum := sha256.Sum256([]byte(key))
	return fmt.Sprintf("#%x", sum[:16]) // No escaped key contains "#".
}
