package screen

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"

	"github.com/interlok-ha/interlok-ha/internal/escape"
)

const (
	// maxColumnWidth limits the width of a table column. A longer cell shifts the rest of its row instead of
	// being truncated, so that users can still copy its text.
	maxColumnWidth = 50
	minWrapWidth   = 24 // the last column wraps in its place only if it gets at least this width
	UsualColumns   = 80 // the width of a terminal that does not report one
	gap            = "  "
)

// column is one column of a table. Its first cell is the heading.
type column struct {
	name  string
	cells []string
	right bool
}

// widthUpTo returns the width of the widest cell that is not wider than most.
func (c *column) widthUpTo(most int) (widest int) {
	for _, cell := range c.cells {
		if w := textWidth(cell); w <= most {
			widest = max(widest, w)
		}
	}
	return widest
}

// pad fills a text up to the given width, and adds the gap to the next column.
func (c *column) pad(text string, to int) string {
	fill := strings.Repeat(" ", max(0, to-textWidth(text)))
	if c.right {
		return fill + text + gap
	}
	return text + fill + gap
}

// Table writes a table whose header is rows[0]. A column is right-aligned if its header begins with ">". Empty
// columns are left out. A file or a pipe receives one line for each row, and a terminal a table that fits its width.
func (out *Page) Table(rows [][]string) {
	var columns []column
	for i, head := range rows[0] {
		name, right := strings.CutPrefix(head, ">")
		c := column{name: name, right: right, cells: []string{out.Faint(name)}}
		for _, row := range rows[1:] {
			c.cells = append(c.cells, escape.Text(cmp.Or(row[i], "-"), marks))
		}
		if len(rows) == 1 || slices.ContainsFunc(rows[1:], func(row []string) bool { return row[i] != "" }) {
			columns = append(columns, c)
		}
	}
	lines := make([]string, len(rows))
	for _, c := range columns {
		to := c.widthUpTo(maxColumnWidth)
		for n, cell := range c.cells {
			lines[n] += c.pad(cell, to)
		}
	}
	tooWide := func(line string) bool { return textWidth(strings.TrimRight(line, " ")) > out.Columns }
	if out.Columns > 0 && slices.ContainsFunc(lines, tooWide) {
		out.foldedTable(columns)
		return
	}
	for _, line := range lines {
		out.Line(line)
	}
}

// foldedTable writes a table that is too wide, and cuts nothing off. The columns that do not fit follow below each row,
// with their names. A long first cell gets a line of its own.
func (out *Page) foldedTable(columns []column) {
	widths := []int{columns[0].widthUpTo(out.Columns / 2)}
	used := widths[0] + len(gap)
	for i, c := range columns[1:] {
		w, room := c.widthUpTo(1<<30), out.Columns-used
		if isLast := i == len(columns)-2; isLast && room >= minWrapWidth {
			w = min(w, room)
		}
		if w > room {
			break
		}
		widths = append(widths, w)
		used += w + len(gap)
	}
	last := len(widths) - 1
	for n, first := range columns[0].cells {
		if textWidth(first) > widths[0] {
			out.Wrapped("", first)
			first = ""
		}
		line := columns[0].pad(first, widths[0])
		for i := 1; i <= last; i++ {
			if cell := columns[i].cells[n]; textWidth(cell) > widths[i] {
				out.Wrapped(line, cell)
				line = ""
			} else {
				line += columns[i].pad(cell, widths[i])
			}
		}
		if strings.TrimSpace(line) != "" {
			out.Line(line)
		}
		if n > 0 {
			out.belowRow(columns[last+1:], n)
		}
	}
}

// belowRow writes the cells of row n with the names of their columns, as many on a line as fit.
func (out *Page) belowRow(columns []column, n int) {
	line := ""
	for _, c := range columns {
		cell := strings.TrimSpace(c.cells[n])
		if cell == "" || cell == "-" {
			continue
		}
		next := out.Faint(strings.ToLower(c.name)+":") + " " + cell
		if line != "" && textWidth(gap+line+next) > out.Columns {
			out.Wrapped(gap, strings.TrimSpace(line))
			line = ""
		}
		line += next + gap
	}
	if line != "" {
		out.Wrapped(gap, strings.TrimSpace(line))
	}
}

// Wrapped writes a label and a text. What does not fit the screen continues below the beginning of the text.
func (out *Page) Wrapped(label, text string) {
	indent := textWidth(label)
	for text = escape.Text(text, marks); ; label = strings.Repeat(" ", indent) {
		at := len(text)
		if out.Columns > 0 {
			at = breakAt(text, max(2, out.Columns-indent))
		}
		out.Line(label + text[:at])
		if text = strings.TrimPrefix(text[at:], " "); text == "" {
			return
		}
	}
}

// breakAt returns how many bytes of a text go on a line of the given width. The line ends at a space if it has one in
// its second half.
func breakAt(text string, room int) int {
	used, space := 0, 0
	for i, r := range text {
		if r == ' ' && used > room/2 {
			space = i
		}
		if used += firstWidth(text[i:]); used > room {
			return cmp.Or(space, i)
		}
	}
	return len(text)
}

// textWidth returns how many cells of a terminal a text takes.
func textWidth(text string) (n int) {
	for i := range text {
		n += firstWidth(text[i:])
	}
	return n
}

// firstWidth returns the width of the first character of a text. Marks for colours are not valid UTF-8, and have none.
func firstWidth(text string) int {
	r, size := utf8.DecodeRuneInString(text)
	switch {
	case r < utf8.RuneSelf:
		return 1
	case size == 1, unicode.In(r, unicode.Mn, unicode.Me):
		return 0
	}
	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}

// ExtraTable prints an empty line and a table. It prints nothing if the table has no data rows.
func (out *Page) ExtraTable(rows [][]string) {
	if len(rows) > 1 {
		out.Line("")
		out.Table(rows)
	}
}
