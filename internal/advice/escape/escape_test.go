package escape

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"
)

func TestText(t *testing.T) {
	for _, tt := range []struct{ text, keep, want string }{
		{"", "", ""},
		{"Zoë 😀 日本", "", "Zoë 😀 日本"},
		{"\x1b[2Ja\u009bb\u202ec\x7f", "", `\u001b[2Ja\u009bb\u202ec\u007f`},
		{"a\nb\tc\r", "\n\t", "a\nb\tc\\u000d"},
		{"a\xffb\xfe", "\xfe", "a\\xffb\xfe"},
		{"a\u2028b\u00a0c", "", `a\u2028b\u00a0c`},
	} {
		if got := Text(tt.text, tt.keep); got != tt.want {
			t.Errorf("%q, keep %q: got %q, want %q", tt.text, tt.keep, got, tt.want)
		}
	}
}

// Escaped JSON means the same, whatever character stands in it.
func TestTextInJSON(t *testing.T) {
	var all strings.Builder
	for r := rune(0); r <= 0x2ffff; r++ {
		if !unicode.Is(unicode.Cs, r) {
			all.WriteRune(r)
		}
	}
	b, err := json.Marshal(all.String())
	if err != nil {
		t.Fatal(err)
	}
	text, got := Text(string(b), ""), ""
	if err := json.Unmarshal([]byte(text), &got); err != nil || got != all.String() {
		t.Errorf("%v, or it reads otherwise", err)
	}
	if i := strings.IndexFunc(text, unicode.IsControl); i >= 0 {
		t.Errorf("%q is left", text[i:i+3])
	}
}
