package screen

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
)

// PrintList is like [Printer.Print] for a result with a long list, and writes that list item by item. The JSON of v
// must be an object in which the named field is an empty list. The items are inserted into that list.
func PrintList[T any](p *Printer, v any, field string, items iter.Seq[T], show func(*Page)) error {
	var form listForm
	switch p.Format {
	case "json":
		form = listForm{
			empty: "\n  \"" + field + "\": []",
			open:  "\n  \"" + field + "\": [",
			first: "\n    ", next: ",\n    ", indent: "\n    ",
			close: "\n  ]",
			write: func(w io.Writer, v any) error { return writeJSON(w, v, "  ") },
		}
	case "yaml":
		form = listForm{
			empty: "\n" + field + ": []",
			open:  "\n" + field + ":",
			first: "\n  - ", next: "\n  - ", indent: "\n    ",
			write: writeYAML,
		}
	default:
		return p.Print(v, show)
	}

	// Split the encoded result at its empty list.
	text := bytes.NewBufferString("\n") // so that the first field begins like the others
	if err := form.write(text, v); err != nil {
		return err
	}
	before, after, ok := strings.Cut(text.String(), form.empty)
	if !ok {
		return fmt.Errorf("the result has no empty list %q", field)
	}

	// pending is the text that precedes the next item, and end is the text that follows the last one. Without any item,
	// end alone gives the original text up to the end of its empty list.
	out := bufio.NewWriterSize(p.Out, flushBytes) // it keeps its first error, and Flush returns that
	pending := (before + form.open + form.first)[1:]
	end := (before + form.empty)[1:]

	for item := range items {
		text.Reset()
		if err := form.write(text, item); err != nil {
			return err
		}

		lines := strings.ReplaceAll(strings.TrimSuffix(text.String(), "\n"), "\n", form.indent)
		if _, err := out.WriteString(pending + lines); err != nil {
			return err
		}

		pending = form.next
		end = form.close
	}

	_, _ = out.WriteString(end + after)
	return out.Flush()
}

// listForm has the texts around the items of a list in one format.
type listForm struct {
	empty       string // the field without items
	open, close string // before and after all items
	first, next string // before the first item, and before each other one
	indent      string // in place of each line break within an item
	write       func(io.Writer, any) error
}

// NoteAlways prints a remark to standard error even if the output is JSON or YAML, because programs need it too, for
// example that a list is truncated. It omits the remark only if both streams go to the same file or pipe, where it
// would corrupt that output.
func (p *Printer) NoteAlways(text string) {
	if p.Format == "table" || IsTerminal(p.Err) || !isSameFile(p.Out, p.Err) {
		PrintWrapped(p.Err, StyleOf(p.Err, p.Getenv).Faint(text))
	}
}

func isSameFile(a, b io.Writer) bool {
	infoA, errA := stat(a)
	infoB, errB := stat(b)
	if errA != nil || errB != nil {
		return a == b
	}
	return os.SameFile(infoA, infoB)
}
