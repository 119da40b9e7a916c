package shell

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

// plainWord matches the words that need no quotes.
var plainWord = regexp.MustCompile(`^[\w@:./,+-]+$`)

// Quote returns a word of the shell for a text. The word is on one line, and can be copied from a terminal.
func Quote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	if escape.Text(text, "") == text {
		return SingleQuoted(text)
	}

	// A quote is written in octal too, so that even a shell without the notation $'...' reads only one word.
	word := []byte("$'")
	for _, c := range []byte(text) {
		if plainWord.Match([]byte{c}) {
			word = append(word, c)
		} else {
			word = fmt.Appendf(word, `\%03o`, c)
		}
	}
	return string(word) + "'"
}

// SingleQuoted returns a word that every POSIX shell reads as the text. It is for output that a shell evaluates, and
// may have control characters.
func SingleQuoted(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// Words returns the texts as words of the shell, separated by spaces.
func Words(texts ...string) string { return strings.TrimPrefix(Command{}.Then("", texts...).tail, " ") }

// DoubleQuoted returns an operand in double quotes, so that an id stands out in a sentence. If a shell would change the
// text within those quotes, it is quoted as usual.
func DoubleQuoted(text string) Literal {
	word := `"` + text + `"`
	if strings.ContainsAny(text, "\"$`!\\") || escape.Text(text, "") != text {
		word = Quote(text)
	}
	if strings.HasPrefix(text, "-") {
		word = "-- " + word
	}
	return Literal(word)
}

// Operands returns the last arguments of a command, after -- if one of them would be taken for a flag.
func Operands(args ...string) []string {
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		return append([]string{"--"}, args...)
	}
	return args
}
