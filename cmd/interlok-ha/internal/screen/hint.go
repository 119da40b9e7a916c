package screen

import (
	"io"
	"regexp"
	"strings"
)

// commandInText matches a command, up to the punctuation that ends its clause. Quoted arguments may contain anything.
const commandInText = `(?:sudo|interlok-ha|systemctl|journalctl|chown|chmod|mkdir|rm|mv) ` +
	`(?:'[^']*'|[^,;\x60]|[,;]\S)*`

// unbreakable matches a word or a whole command, with the spaces before it.
var unbreakable = regexp.MustCompile(` *(?:[(\x60]?` + commandInText + `[^ ]*|[^ ]+)`)

// PrintWrapped is like [PrintLine], but on a terminal it wraps the text between words. A command stays on one line,
// because half of it could do something else when it is pasted.
func PrintWrapped(w io.Writer, text string) {
	for _, line := range wrapHint(text, columnsOf(w)) {
		PrintLine(w, line)
	}
}

// wrapHint splits a text into lines of the given width, and indents all but the first. The width 0 means no limit.
func wrapHint(text string, columns int) (lines []string) {
	if columns == 0 {
		return []string{text}
	}

	line := ""
	for _, part := range unbreakable.FindAllString(text, -1) {
		if line != "" && textWidth(line+part) > columns {
			lines = append(lines, line)
			line = "  " + strings.TrimLeft(part, " ")
		} else {
			line += part
		}
	}
	return append(lines, line)
}
