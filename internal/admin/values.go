package admin

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file checks and measures the values in requests and answers.

// CheckWord returns an error, which names the word as what, unless the word is empty or one of the known ones.
func CheckWord(what, word string, known []string) error {
	if word != "" && !slices.Contains(known, word) {
		return fmt.Errorf("the %s %.64q is not known; write one of %s", what, word, strings.Join(known, ", "))
	}
	return nil
}

// CheckText returns an error, which names the text as what, unless the text is 1 to most bytes of plain text.
func CheckText(what, text string, most int) error {
	if text == "" || len(text) > most || !isPlainText(text) {
		return fmt.Errorf("%s %.64q must be 1 to %d bytes of UTF-8 without control characters", what, text, most)
	}
	return nil
}

func isPlainText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// MaxDepth is how deeply the arrays and objects of a user's value may be nested. Python reads a value by recursion,
// with up to eight frames for each level, and allows 1,000 frames.
const MaxDepth = 100

// Depth returns how deeply the arrays and objects of a JSON value are nested.
func Depth(value []byte) (deepest int) {
	depth := 0
	inText := false
	for i := 0; i < len(value); i++ {
		switch c := value[i]; {
		case c == '\\': // The next byte is escaped.
			i++
		case c == '"':
			inText = !inText
		case inText:
		case c == '[', c == '{':
			depth++
			deepest = max(deepest, depth)
		case c == ']', c == '}':
			depth--
		}
	}
	return deepest
}
