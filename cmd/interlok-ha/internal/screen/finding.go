package screen

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// ForPerson reports whether w is a terminal. Unlike [IsTerminal], it is false for /dev/null, which scripts write to.
func ForPerson(w io.Writer) bool { return columnsOf(w) > 0 }

// ForPerson reports whether the page goes to a terminal.
func (out *Page) ForPerson() bool { return out.Columns > 0 }

// Finding prints the code and the parts of a problem or advice after a label, and paints the summary. For a finding
// without a summary, it prints the text.
func (out *Page) Finding(label string, f admin.Finding, paint func(string) string) {
	indent := strings.Repeat(" ", textWidth(label))
	head := cmp.Or(f.Summary, f.Text)
	if f.Code != "" {
		head = "[" + f.Code + "] " + head
	}

	out.Paragraph(label, paint(head))
	out.Paragraph(indent, f.Detail)
	for _, remedy := range f.Remedies.Items() {
		out.remedy(indent, remedy)
	}
}

// remedy prints an item of the list of remedies. The command is never wrapped, so that it can be pasted.
func (out *Page) remedy(indent string, r admin.Remedy) {
	text := r.Text
	if r.Risk != "" {
		text += " " + out.Red("Risk:") + " " + r.Risk
	}
	out.Paragraph(indent+"- ", text)

	if r.Command != "" {
		out.Line(indent + "  " + out.Faint("Run on "+r.On+":"))
		out.Line(indent + "    " + out.Bold(r.Command))
	}
}

// Paragraph prints a text after a label, unless the text is empty. Unlike [Page.Wrapped], it never breaks a word,
// which may be a path or a key.
func (out *Page) Paragraph(label, text string) {
	if text == "" {
		return
	}

	words := splitForWrapping(escape.Text(text, marks))
	line := label + words[0]
	for _, word := range words[1:] {
		if out.Columns > 0 && textWidth(line)+1+textWidth(word) > out.Columns {
			out.Line(line)
			line = strings.Repeat(" ", textWidth(label)) + word
		} else {
			line += " " + word
		}
	}
	out.Line(line)
}

// WrappedField is like [Page.Field], but wraps the text as [Page.Paragraph] does.
func (out *Page) WrappedField(label, text string) {
	out.Paragraph(out.Faint(fmt.Sprintf("%-10s", label)), text)
}

// splitForWrapping returns the words of a text. A word that names a cluster stays with the word before it, because a
// command that is pasted without it acts on another cluster.
func splitForWrapping(text string) (words []string) {
	for word := range strings.SplitSeq(text, " ") {
		if len(words) > 0 && shell.NamesCluster(word) {
			words[len(words)-1] += " " + word
		} else {
			words = append(words, word)
		}
	}
	return words
}
