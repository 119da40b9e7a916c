package screen

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"

	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

const (
	// maxColumnWidth limits the width of a table column. A longer cell shifts the rest of its row instead of
	// being truncated, so that users can still copy its text.
	maxColumnWidth = 50
	// maxIDWidth takes its place in the first column, which names the row. The id of a request has about 70 characters.
	maxIDWidth   = 200
	minWrapWidth = 24 // the last column wraps in its place only if it gets at least this width
	columnGap    = "  "
)

// UsualColumns is the width of a terminal that does not report one.
const UsualColumns = 80

// column is one column of a table.
type column struct {
	name        string
	index       int // the position of the column's cell in a row
	alignRight  bool
	mayTruncate bool
	filled      bool         // whether any row has a cell in this column
	widths      map[int]bool // the set of the widths of the heading and the cells
}

// widthUpTo returns the width of the widest cell that is not wider than most.
func (c *column) widthUpTo(most int) (widest int) {
	for w := range c.widths {
		if w <= most {
			widest = max(widest, w)
		}
	}
	return widest
}

// cell returns the text of the column in a row.
func (c *column) cell(row []string) string { return escape.Text(cmp.Or(row[c.index], "-"), marks) }

// pad fills a text up to the given width, and adds the gap to the next column.
func (c *column) pad(text string, to int) string {
	fill := strings.Repeat(" ", max(0, to-textWidth(text)))
	if c.alignRight {
		return fill + text + columnGap
	}
	return text + fill + columnGap
}

// Table writes a table whose header is rows[0]; see [Page.LongTable].
func (out *Page) Table(rows [][]string) { out.LongTable(rows[0], slices.Values(rows[1:])) }

// LongTable writes a table that may have many rows. It iterates over the rows several times, and keeps none in memory.
// Empty columns are left out. A file or a pipe receives one line for each row. On a terminal, a table that is too wide
// is folded onto further lines, and one without rows is the word "none".
//
// A heading that begins with ">" aligns its column to the right. If the last heading begins with "~", the cells of that
// column may be cut to fit the terminal. No other cell is ever cut.
func (out *Page) LongTable(head []string, rows iter.Seq[[]string]) {
	if out.ForPerson() && isEmpty(rows) {
		out.Line("none")
		return
	}

	columns := measureColumns(head, rows)
	if len(columns) == 0 {
		return
	}

	headings := make([]string, len(head))
	widths := make([]int, len(columns))
	for i, c := range columns {
		headings[c.index] = out.Faint(c.name)
		widths[i] = c.widthUpTo(maxColumnWidth)
	}
	widths[0] = columns[0].widthUpTo(maxIDWidth)

	all := func(yield func([]string) bool) {
		if yield(headings) {
			rows(yield)
		}
	}

	lineOf := func(row []string) (line string) {
		for i, c := range columns {
			cell := c.cell(row)
			if c.mayTruncate && out.Columns > 0 {
				cell = shorten(cell, max(minWrapWidth, out.Columns-textWidth(line)))
			}
			line += c.pad(cell, widths[i])
		}
		return strings.TrimRight(line, " ")
	}

	// Fold the table if any row is wider than the terminal.
	if out.Columns > 0 {
		for row := range all {
			if textWidth(lineOf(row)) > out.Columns {
				out.foldedTable(columns, all)
				return
			}
		}
	}

	for row := range all {
		out.Line(lineOf(row))
	}
}

func isEmpty(rows iter.Seq[[]string]) bool {
	for range rows {
		return false
	}
	return true
}

// measureColumns returns the columns with the widths of their cells. It leaves out the empty ones, unless there are no
// rows.
func measureColumns(head []string, rows iter.Seq[[]string]) []*column {
	columns := make([]*column, len(head))
	for i, name := range head {
		c := &column{index: i}
		name, c.alignRight = strings.CutPrefix(name, ">")
		c.name, c.mayTruncate = strings.CutPrefix(name, "~")
		c.widths = map[int]bool{textWidth(c.name): true}
		columns[i] = c
	}

	hasRows := false
	for row := range rows {
		hasRows = true
		for i, c := range columns {
			c.filled = c.filled || row[i] != ""
			c.widths[textWidth(c.cell(row))] = true
		}
	}

	return slices.DeleteFunc(columns, func(c *column) bool { return hasRows && !c.filled })
}

// shorten cuts a text without colours to the given width, and marks the cut.
func shorten(text string, room int) string {
	if textWidth(text) <= room {
		return text
	}
	return text[:breakAt(text, room-1)] + "…"
}

// foldedTable writes a table that is too wide, and whose first row has the headings. The columns that do not fit follow
// below each row, with their names. A long first cell gets a line of its own.
func (out *Page) foldedTable(columns []*column, rows iter.Seq[[]string]) {
	// The columns are taken from the left for as long as they fit. The last one may be narrowed, and its cells are then
	// wrapped or cut.
	widths := []int{columns[0].widthUpTo(out.Columns / 2)}
	used := widths[0] + len(columnGap)
	for i, c := range columns[1:] {
		w := c.widthUpTo(1 << 30)
		room := out.Columns - used
		if isLast := i == len(columns)-2; isLast && room >= minWrapWidth {
			w = min(w, room)
		}
		if w > room {
			break
		}
		widths = append(widths, w)
		used += w + len(columnGap)
	}

	last := len(widths) - 1
	isHeading := true
	for row := range rows {
		first := columns[0].cell(row)
		if textWidth(first) > widths[0] {
			out.Wrapped("", first)
			first = ""
		}

		line := columns[0].pad(first, widths[0])
		for i := 1; i <= last; i++ {
			c := columns[i]
			cell := c.cell(row)
			switch {
			case textWidth(cell) <= widths[i]:
				line += c.pad(cell, widths[i])
			case c.mayTruncate:
				line += shorten(cell, widths[i])
			default:
				out.Wrapped(line, cell)
				line = ""
			}
		}

		if strings.TrimSpace(line) != "" {
			out.Line(line)
		}

		if !isHeading {
			out.writeBelowRow(columns[last+1:], row)
		}
		isHeading = false
	}
}

// writeBelowRow writes the cells of a row with the names of their columns, as many on a line as fit.
func (out *Page) writeBelowRow(columns []*column, row []string) {
	line := ""
	for _, c := range columns {
		cell := strings.TrimSpace(c.cell(row))
		if cell == "" || cell == "-" {
			continue
		}
		if c.mayTruncate {
			cell = shorten(cell, max(2, out.Columns-textWidth(columnGap+c.name+": ")))
		}

		next := out.Faint(strings.ToLower(c.name)+":") + " " + cell
		if line != "" && textWidth(columnGap+line+next) > out.Columns {
			out.Wrapped(columnGap, strings.TrimSpace(line))
			line = ""
		}
		line += next + columnGap
	}

	if line != "" {
		out.Wrapped(columnGap, strings.TrimSpace(line))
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
		text = strings.TrimPrefix(text[at:], " ")
		if text == "" {
			return
		}
	}
}

// breakAt returns how many bytes of a text go on a line of the given width. The line ends at a space if it has one in
// its second half.
func breakAt(text string, room int) int {
	used := 0
	space := 0
	for i, r := range text {
		if r == ' ' && used > room/2 {
			space = i
		}

		used += firstRuneWidth(text[i:])
		if used > room {
			return cmp.Or(space, i)
		}
	}
	return len(text)
}

// textWidth returns how many cells of a terminal a text takes.
func textWidth(text string) (n int) {
	for i := range text {
		n += firstRuneWidth(text[i:])
	}
	return n
}

// firstRuneWidth returns how many cells of a terminal the first character of a text takes. A combining character takes
// none. Nor does a byte that is not valid UTF-8, which this package uses to mark a colour.
func firstRuneWidth(text string) int {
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
