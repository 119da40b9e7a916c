package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/escape"
)

// print writes v to standard output in the format selected by --output. Tables are drawn by the callback.
func (a *app) print(v any, show func(*screen)) error { return a.encode(v, "  ", "", show) }

// follow prints each item of a stream as a line of JSON, a document of YAML, or a line of a table.
func follow[T any](a *app, items iter.Seq2[T, error], head string, line func(T, style) string) error {
	if a.output == "table" { // before the first item, which may take long
		printLine(a.stdout, a.styleOf(a.stdout).faint(strings.TrimRight(head, " ")))
	}
	for item, err := range items {
		if err == nil {
			err = a.encode(item, "", "---\n", func(s *screen) { s.line(line(item, s.style)) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// encode writes v to standard output in the format selected by --output. JSON uses the given indentation,
// YAML is preceded by yamlPrefix, and tables are drawn by the callback.
func (a *app) encode(v any, indent, yamlPrefix string, show func(*screen)) (err error) {
	s := &screen{style: a.styleOf(a.stdout), columns: columnsOf(a.stdout)}
	switch a.output {
	case "json":
		err = writeJSON(s, v, indent)
	case "yaml":
		s.WriteString(yamlPrefix)
		err = writeYAML(s, v)
	default:
		show(s)
	}
	if err == nil {
		_, err = colours.WriteString(a.stdout, s.String())
	}
	return err
}

func writeJSON(w io.Writer, v any, indent string) error {
	enc := json.NewEncoder(controlEscaper{w})
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)
	return enc.Encode(v)
}

// writeYAML writes v as YAML. It converts the JSON of v, so that the fields have the same names and the same
// order in both formats.
func writeYAML(w io.Writer, v any) error {
	var j bytes.Buffer
	if err := writeJSON(&j, v, ""); err != nil {
		return err
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(j.Bytes(), &doc); err != nil {
		return err
	}
	plain(&doc)
	enc := yaml.NewEncoder(w)
	enc.SetIndent(2)
	return enc.Encode(&doc)
}

// plain switches a YAML tree that was parsed from JSON to block style, without unnecessary braces and quotes.
func plain(n *yaml.Node) {
	if len(n.Content) > 0 || n.Kind == yaml.ScalarNode {
		n.Style = 0
	}
	for _, c := range n.Content {
		plain(c)
	}
}

// screen is a buffer for output that people read. Its whole content is written in a single call.
type screen struct {
	bytes.Buffer
	style
	columns int // the width that tables have to fit; 0 if there is no limit
}

// line adds a line to the output. Parts of the text can come from the network, so control characters, which
// could move the cursor or begin another line, are escaped.
func (out *screen) line(text string) {
	fmt.Fprintln(out, strings.TrimRight(escape.Text(text, marks), " "))
}

// field adds a line that consists of a fixed-width label and a text.
func (out *screen) field(label, text string) {
	out.line(out.faint(fmt.Sprintf("%-10s", label)) + text)
}

// number formats a number for a table. It returns "" for 0.
func number[T int | int64 | uint32 | uint64](n T) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}

// style colours terminal output if it is true, and leaves the text plain otherwise.
type style bool

// paint wraps text in colour marks: placeholder bytes that never occur in UTF-8. Real ANSI codes would be
// escaped like any other control characters, so they replace the marks only when the output is written.
func (s style) paint(mark, text string) string {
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

func (s style) bold(text string) string   { return s.paint(boldMark, text) }
func (s style) faint(text string) string  { return s.paint(faintMark, text) }
func (s style) red(text string) string    { return s.paint(redMark, text) }
func (s style) green(text string) string  { return s.paint(greenMark, text) }
func (s style) yellow(text string) string { return s.paint(yellowMark, text) }

// stateColours has the colours of states and events that people should notice.
var stateColours = map[string]string{
	"in-flight": yellowMark, "done": greenMark, "failed": redMark,
	admin.MessageRunning: yellowMark, admin.MessageGivenUp: redMark, "error": redMark, "in-doubt": yellowMark,
	admin.StateMaster: greenMark, admin.StateFault: redMark,
	admin.StateDrained: yellowMark, admin.StateDraining: yellowMark, admin.StateMaintenance: yellowMark,
	admin.EventPromoted: greenMark, admin.EventConflict: redMark, admin.EventClone: redMark, admin.EventCut: redMark,
	admin.EventDemoted: yellowMark, admin.EventPeerLeft: yellowMark, admin.EventSettingsDiffer: yellowMark, admin.EventIsolated: yellowMark,
	admin.OpOrphan: yellowMark,
}

// byState colours text with the colour that stateColours assigns to a state or event type.
func (s style) byState(state, text string) string { return s.paint(stateColours[state], text) }

// styleOf reports whether to colour output to w. Colour is used on a terminal, unless NO_COLOR or TERM=dumb
// is set.
func (a *app) styleOf(w io.Writer) style {
	return style(a.getenv("NO_COLOR") == "" && a.getenv("TERM") != "dumb" && isTerminal(w))
}

func isTerminal(w io.Writer) bool {
	f, _ := w.(*os.File)
	info, err := f.Stat() // fails if w is not a file
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// printLine writes one line, and escapes control characters in it.
func printLine(w io.Writer, text string) { fmt.Fprintln(w, safe(text)) }

func safe(text string) string { return colours.Replace(escape.Text(text, marks)) }

// note prints a remark to standard error, unless --output chooses a format for programs.
func (a *app) note(text string) {
	if text != "" && a.output == "table" {
		printLine(a.stderr, a.styleOf(a.stderr).faint(text))
	}
}
