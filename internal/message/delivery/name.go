package delivery

import "strings"

// These are the numbers of hexadecimal digits that follow the @ in the id of a file, and in that of a request.
const (
	fileHashDigits    = 24
	requestHashDigits = 32
)

// NameOf returns the part of a message's key that an operator knows: the escaped idempotency key of a request, or the
// name of a file. Their ids have the form NAME@HASH, to which a key may add a suffix such as " (WORKFLOW)". ok is false
// for any other key.
func NameOf(key string) (name string, ok bool) {
	for at := strings.LastIndexByte(key, '@'); at > 0; at = strings.LastIndexByte(key[:at], '@') {
		end := at + 1
		for end < len(key) && isHexDigit(key[end]) {
			end++
		}

		digits := end - at - 1
		endsID := end == len(key) || key[end] <= ' ' // Each suffix begins with a space or a control character.
		if endsID && (digits == fileHashDigits || digits == requestHashDigits) {
			return key[:at], true
		}
	}
	return "", false
}

func isHexDigit(c byte) bool { return strings.IndexByte("0123456789abcdef", c) >= 0 }
