// Package escape makes text from untrusted sources safe for terminals and logs.
package escape

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Text escapes each character that could move the cursor, begin a line or change the direction of writing. For example,
// ESC becomes \u001b. The characters listed in keep are left alone. A JSON string keeps its meaning, because JSON has
// the same \u escapes.
func Text(text, keep string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, n := utf8.DecodeRuneInString(text)
		switch c := text[:n]; {
		case strings.Contains(keep, c):
			b.WriteString(c)
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, c)
		case r <= 0xffff && !unicode.IsPrint(r):
			// The limit spares letters and emoji that this version of Go may not know yet.
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteString(c)
		}
		text = text[n:]
	}
	return b.String()
}
