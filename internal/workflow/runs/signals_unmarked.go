package runs

import "strings"

// looksLikeUnmarkedKey reports whether the idempotency key of a signal is 26 characters of base32. In a journal that
// release 0.7.0 or an earlier one has stored, that is a generated key without flowapi.KeylessPrefix. A program can
// choose a key of that form too, so Event.Keyed is set in that case.
func looksLikeUnmarkedKey(key string) bool {
	return len(key) == 26 && strings.Trim(key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}
