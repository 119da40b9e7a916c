package report

import "encoding/json"

// Quote appends s to b as a JSON string. Bytes that are not valid UTF-8 become U+FFFD.
func Quote(b []byte, s string) []byte {
	b = append(b, '"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ':
			b = append(b, '\\', 'u', '0', '0', "0123456789abcdef"[r>>4], "0123456789abcdef"[r&15])
		case r < 0x80:
			b = append(b, byte(r))
		default:
			b = append(b, string(r)...)
		}
	}
	return append(b, '"')
}

// Unquote decodes a JSON string. Most have no escapes, and need no decoder.
func Unquote(field []byte) (_ string, ok bool) {
	last := len(field) - 1
	if last <= 0 || field[0] != '"' || field[last] != '"' {
		return "", false
	}

	if !needsDecoder(field[1:last]) {
		return string(field[1:last]), true
	}

	var text string
	err := json.Unmarshal(field, &text)
	return text, err == nil
}

func needsDecoder(text []byte) bool {
	for _, c := range text {
		if c < ' ' || c == '"' || c == '\\' {
			return true
		}
	}
	return false
}
