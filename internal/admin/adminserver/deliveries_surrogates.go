package adminserver

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"regexp"
	"unicode/utf8"
)

// hasValidTexts reports whether a request is valid Unicode, apart from escaped halves of surrogate pairs in a value or
// in content. JavaScript and Java have such strings, and the instance keeps those two fields as JSON.
func hasValidTexts(body []byte) bool {
	var fields map[string]jsontext.Value
	if !utf8.Valid(body) || json.Unmarshal(body, &fields, jsontext.AllowInvalidUTF8(true)) != nil {
		return false
	}

	for name, field := range fields {
		if name != "value" && name != "content" && !field.IsValid() {
			return false
		}
	}
	return true
}

// stringEscape matches an escape in a JSON string. Its group is the number of a surrogate that has no other half.
var stringEscape = regexp.MustCompile(`(?i)\\(?:ud[89ab]..\\ud[c-f]..|u(d[89a-f]..)|.)`)

// spellHalves replaces each lone half of a surrogate pair with U+FFFD and its number. The result is valid Unicode, and
// still differs for different halves. Its fingerprint is stored, so this form must never change.
func spellHalves(content jsontext.Value) jsontext.Value {
	if len(content) == 0 || content.IsValid() {
		return content
	}

	return stringEscape.ReplaceAllFunc(content, func(escape []byte) []byte {
		half := stringEscape.FindSubmatch(escape)[1]
		if half == nil {
			return escape
		}
		return append([]byte("\uFFFD"), bytes.ToLower(half)...)
	})
}
