package report

import (
	"bytes"
	"encoding/json"
)

// Quote appends s to b as a JSON string. Bytes that are not valid UTF-8 become U+FFFD.
func Quote(b []byte, s string) []byte {
	if s == "" { // Most fields of a line are empty.
		return append(b, `""`...)
	}

	quoted, _ := json.Marshal(s) // A string can always be encoded.
	return append(b, quoted...)
}

// Unquote decodes a JSON string.
func Unquote(field []byte) (_ string, ok bool) {
	if string(field) == `""` {
		return "", true
	}

	var text string
	isString := bytes.HasPrefix(field, []byte(`"`)) // Unmarshal would also accept null.
	ok = isString && json.Unmarshal(field, &text) == nil
	return text, ok
}
