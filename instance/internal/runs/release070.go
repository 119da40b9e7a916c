package runs

import "strings"

// looksKeylessIn070 reports whether the idempotency key of a signal is 26 characters of base32. Up to release 0.7.0,
// "messages send" generated such a key if the user gave none. A program can choose a key of that form too, so later
// releases set Event.Keyed in that case.
func looksKeylessIn070(key string) bool {
	return len(key) == 26 && strings.Trim(key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}
