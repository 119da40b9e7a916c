package stream

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
)

// Quote appends s to b as a JSON string. Bytes that are not valid UTF-8 become U+FFFD.
func Quote(b []byte, s string) []byte {
	b, _ = jsontext.AppendQuote(b, s) // The error only reports that bytes were replaced.
	return b
}

// Unquote decodes a JSON string. Bytes that are not valid UTF-8, and halves of surrogate pairs, become U+FFFD.
func Unquote(field []byte) (_ string, ok bool) {
	if string(field) == `""` { // Most fields of a line are empty.
		return "", true
	}

	text, err := jsontext.AppendUnquote(nil, field)
	if err == nil {
		return string(text), true
	}

	// The error may only report such a replacement.
	isString := bytes.HasPrefix(field, []byte(`"`)) && json.Valid(field)
	return string(text), isString
}
