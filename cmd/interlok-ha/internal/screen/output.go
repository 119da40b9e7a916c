// Package screen prints the results of subcommands: as tables for people, or as JSON or YAML for programs.
package screen

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

// Printer writes results in the format that --output has selected.
type Printer struct {
	Out, Err io.Writer
	Format   string // table, json or yaml
	Getenv   func(name string) string
}

// Print writes v to standard output in the format selected by --output. Tables are drawn by the callback.
func (p *Printer) Print(v any, show func(*Page)) error { return p.encode(v, "  ", "", show) }

// Follow prints each item of a stream as a line of JSON, a document of YAML, or a line of a table.
func Follow[T any](p *Printer, items iter.Seq2[T, error], head string, line func(T, Style) string) error {
	if p.Format == "table" { // the heading is printed at once, because the first item may take long
		PrintLine(p.Out, StyleOf(p.Out, p.Getenv).Faint(strings.TrimRight(head, " ")))
	}

	for item, err := range items {
		if err == nil {
			err = p.encode(item, "", "---\n", func(s *Page) { s.Line(line(item, s.Style)) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// encode writes v to standard output in the format selected by --output. JSON uses the given indentation,
// YAML is preceded by yamlPrefix, and tables are drawn by the callback.
func (p *Printer) encode(v any, indent, yamlPrefix string, show func(*Page)) (err error) {
	s := &Page{Style: StyleOf(p.Out, p.Getenv), Columns: columnsOf(p.Out), to: p.Out}

	switch p.Format {
	case "json":
		err = writeJSON(s, v, indent)
	case "yaml":
		s.WriteString(yamlPrefix)
		err = writeYAML(s, v)
	default:
		show(s)
	}
	if err != nil {
		return err
	}

	s.flush()
	return s.err
}

// maxIndented is the deepest nesting that is printed with indentation, whose size grows with the square of the depth.
// Only a run of release 0.13.0 or an earlier one can have a value that exceeds it.
const maxIndented = admin.MaxDepth + 10

func writeJSON(w io.Writer, v any, indent string) error {
	var compact bytes.Buffer
	enc := json.NewEncoder(&compact)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}

	out := &compact
	if indent != "" && admin.Depth(compact.Bytes()) <= maxIndented {
		out = new(bytes.Buffer)
		_ = json.Indent(out, compact.Bytes(), "", indent) // The encoder has written valid JSON.
	}
	_, err := ControlEscaper{w}.Write(out.Bytes())
	return err
}

// flushBytes is how much output is collected before it is written.
const flushBytes = 64 << 10

// Page is a buffer for output that people read. A short one is written in a single call, and a long one in parts.
type Page struct {
	bytes.Buffer
	Style
	Columns int // the width that tables have to fit; 0 if there is no limit

	to  io.Writer // receives the content; if it is nil, the content stays in the buffer
	err error     // the error of the first write that has failed
}

func (out *Page) flush() {
	if out.err == nil {
		_, out.err = io.WriteString(out.to, colours.Replace(out.String()))
	}
	out.Reset()
}

// Line adds a line to the output. Parts of the text can come from the network, so control characters, which
// could move the cursor or begin another line, are escaped.
func (out *Page) Line(text string) {
	fmt.Fprintln(out, strings.TrimRight(escape.Text(text, marks), " "))
	if out.to != nil && out.Len() >= flushBytes {
		out.flush()
	}
}

// Field adds a line that consists of a fixed-width label and a text.
func (out *Page) Field(label, text string) {
	out.Line(out.Faint(fmt.Sprintf("%-10s", label)) + text)
}

// Style is true if the output is coloured. Its methods return their text unchanged otherwise.
type Style bool

// paint colours a text by wrapping it in marks, which are placeholder bytes that never occur in UTF-8. Each line of
// output has its control characters escaped, which would also break real ANSI codes. So the marks are replaced by those
// codes only when the output is written.
func (s Style) paint(mark, text string) string {
	if !s || text == "" || mark == "" {
		return text
	}
	return mark + text + plainMark
}

const (
	plainMark, boldMark, faintMark = "\xf8", "\xf9", "\xfa"
	redMark, greenMark, yellowMark = "\xfb", "\xfc", "\xfd"
	marks                          = plainMark + boldMark + faintMark + redMark + greenMark + yellowMark
)

var colours = strings.NewReplacer(plainMark, "\x1b[0m", boldMark, "\x1b[1m", faintMark, "\x1b[2m",
	redMark, "\x1b[31m", greenMark, "\x1b[32m", yellowMark, "\x1b[33m")

// Bold marks a text that people look for, such as a name.
func (s Style) Bold(text string) string { return s.paint(boldMark, text) }

// Faint marks a label or a remark.
func (s Style) Faint(text string) string { return s.paint(faintMark, text) }

// Red marks what has failed.
func (s Style) Red(text string) string { return s.paint(redMark, text) }

// Green marks what works.
func (s Style) Green(text string) string { return s.paint(greenMark, text) }

// Yellow marks what needs attention.
func (s Style) Yellow(text string) string { return s.paint(yellowMark, text) }

// stateColours has the colours of states and events that people should notice.
var stateColours = map[string]string{
	"in-flight": yellowMark, "done": greenMark, "failed": redMark,
	admin.MessageRunning: yellowMark, admin.MessageGivenUp: redMark, "error": redMark, "in-doubt": yellowMark,
	admin.StateMaster: greenMark, admin.StateFault: redMark,
	admin.StateDrained: yellowMark, admin.StateDraining: yellowMark, admin.StateMaintenance: yellowMark,
	admin.EventPromoted: greenMark, admin.EventConflict: redMark, admin.EventClone: redMark, admin.EventCut: redMark,
	admin.EventDemoted: yellowMark, admin.EventPeerLeft: yellowMark, admin.EventSettingsDiffer: yellowMark,
	admin.EventIsolated: yellowMark,
	admin.OpOrphan:      yellowMark,
}

// ByState colours text with the colour that stateColours assigns to a state or event type.
func (s Style) ByState(state, text string) string { return s.paint(stateColours[state], text) }

// StyleOf reports whether to colour output to w. Colour is used on a terminal, unless NO_COLOR or TERM=dumb
// is set.
func StyleOf(w io.Writer, getenv func(string) string) Style {
	return Style(getenv("NO_COLOR") == "" && getenv("TERM") != "dumb" && IsTerminal(w))
}

// IsTerminal reports whether w is a character device.
func IsTerminal(w io.Writer) bool {
	info, err := stat(w)
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// stat returns information about the file behind w, or an error if w is not a file.
func stat(w io.Writer) (os.FileInfo, error) {
	f, _ := w.(*os.File)
	return f.Stat()
}

// PrintLine writes one line, and escapes control characters in it.
func PrintLine(w io.Writer, text string) { fmt.Fprintln(w, renderLine(text)) }

// renderLine escapes the control characters in a text, and turns its colour marks into ANSI codes.
func renderLine(text string) string { return colours.Replace(escape.Text(text, marks)) }

// Note prints a remark to standard error, unless --output chooses a format for programs.
func (p *Printer) Note(text string) {
	if text != "" && p.Format == "table" {
		PrintWrapped(p.Err, StyleOf(p.Err, p.Getenv).Faint(text))
	}
}

// ControlEscaper wraps a writer of JSON, and escapes the control characters that JSON encoders leave as they
// are.
type ControlEscaper struct{ io.Writer }

func (e ControlEscaper) Write(line []byte) (int, error) {
	_, err := io.WriteString(e.Writer, escape.Text(string(line), "\n"))
	return len(line), err
}
