package describe

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

type writesText string

func (w writesText) MarshalText() ([]byte, error) { return []byte(w), nil }

// The riyal sign is new in Unicode 17.0, and the second emoji in 16.0.
func TestNewCharactersStayEscaped(t *testing.T) {
	type name string
	const text, want = "ä€\u20c1😀\U0001fae9", `"ä€\u20c1😀\U0001fae9"`

	for _, item := range []any{text, name(text), writesText(text)} {
		if got := Value(item); got != want {
			t.Errorf("the text of a %T is %s, want %s", item, got, want)
		}
	}
	if got := Value(map[string]string{text: text}); got != "{"+want+":"+want+"}" {
		t.Errorf("the text of a row is %s, want %s as its key and its value", got, want)
	}
}

func TestAllCharactersAreQuotedAsInUnicode15(t *testing.T) {
	var all strings.Builder
	for r := rune(0xa0); r <= unicode.MaxRune; r++ {
		if utf8.ValidRune(r) {
			all.WriteRune(r)
		}
	}

	const want = "e2600a4c36dd2e0e6c6e1bb0fd070eea5bbc334e1deea01e9b8524bacea6b8e1"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(Value(all.String())))); got != want {
		t.Errorf("the text has the hash %s, want %s", got, want)
	}
}
