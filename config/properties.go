package config

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

var errNotText = errors.New("the file has NUL bytes or is UTF-16")

// saveAsUTF8 is the remedy for a file that cannot be read as text.
const saveAsUTF8 = "save it as text in UTF-8"

// property is one entry of a properties file: a key with its value and line, or a line with a syntax error.
type property struct {
	key, value string
	line       int
	bad        *Fault

	// undecodable is set if the value depends on the file's encoding, and that is not UTF-8. It counts only for our own
	// keys, because Interlok reads the other keys of the same file as ISO-8859-1.
	undecodable *Fault
}

// Patterns for the syntax of java.util.Properties. A backslash makes the next character an ordinary one. A
// backslash at the end of a line appends the next line, whose leading space is removed.
var (
	logicalLine  = regexp.MustCompile(`(?m)^[ \t\f]*(?:[#!].*|((?:\\(?s:.)|[^\\\n])*)\\?)$`)
	continuation = regexp.MustCompile(`\\\n[ \t\f]*|(\\.)`)
	keyAndValue  = regexp.MustCompile(`^[ \t\f]*((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*(.*)`)
	escaped      = regexp.MustCompile(`(?:\\u[[:xdigit:]]{4})+|\\.`)
)

// parseProperties reads Java .properties text in UTF-8. It does not expand ${…}. It returns all keys in the order of
// the lines, repeated ones included.
func parseProperties(text string) (props []property) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	foreignLine := 1 + slices.IndexFunc(strings.Split(text, "\n"), func(s string) bool { return !utf8.ValidString(s) })

	line, counted := 1, 0
	for _, at := range logicalLine.FindAllStringSubmatchIndex(text, -1) {
		line, counted = line+strings.Count(text[counted:at[0]], "\n"), at[0]
		if at[2] < 0 { // the line is a comment
			continue
		}
		m := keyAndValue.FindStringSubmatch(continuation.ReplaceAllString(text[at[2]:at[3]], "$1"))
		if m[0] == "" {
			continue
		}
		key, keyBad := unescape(m[1])
		value, valueBad := unescape(m[2])
		p := property{key: key, value: value, line: line, bad: cmp.Or(keyBad, valueBad)}
		if m[1] == "" {
			p.bad = complain("write KEY=VALUE, or # before a comment", "the line has no key")
		}

		// In a file of another encoding, even a value that is valid UTF-8 may stand for other letters.
		if foreignLine > 0 && strings.ContainsFunc(m[2], isNotASCII) {
			p.undecodable = complain("convert the file to UTF-8, for example with iconv -f ISO-8859-1 -t UTF-8",
				"the value has characters other than ASCII, but line %d of the file is not UTF-8", foreignLine)
		}
		props = append(props, p)
	}
	return props
}

// unescape replaces escapes such as \t and \u00e4 in a key or a value. Two \u escapes in a row can stand for
// one character.
func unescape(text string) (plain string, bad *Fault) {
	plain = escaped.ReplaceAllStringFunc(text, func(e string) string {
		if i := strings.IndexByte("tnrf", e[1]); i >= 0 {
			return "\t\n\r\f"[i : i+1]
		}
		if e[1] != 'u' {
			return e[1:]
		}
		var units []uint16
		for _, digits := range strings.Split(e, `\u`)[1:] {
			n, err := strconv.ParseUint(digits, 16, 16)
			if err != nil {
				bad = complain(`write \\u for a backslash and a u, or an escape like \u00e4`, `the line has a \u that is not followed by four hexadecimal digits`)
			}
			units = append(units, uint16(n))
		}
		return string(utf16.Decode(units))
	})
	return plain, bad
}

func isNotASCII(r rune) bool { return r >= utf8.RuneSelf }

// fileText returns the content of a file without its byte order mark. Bytes that are not UTF-8 stay as they are, so
// that they are harmless in a comment.
func fileText(b []byte) (string, error) {
	if slices.Contains(b, 0) {
		return "", errNotText
	}
	return strings.TrimPrefix(string(b), "\ufeff"), nil
}
