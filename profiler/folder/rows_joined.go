package folder

import (
	"bytes"
	"slices"
	"strings"
)

// recordKind says whether a record below the header is a further header, as in files that were joined.
type recordKind int

const (
	// dataRow is no header.
	dataRow recordKind = iota
	// repeatedHeader has the declared columns in their places, so the rows below it can be read.
	repeatedHeader
	// reorderedHeader has them in other places, and the rows below it look like those above.
	reorderedHeader
	// otherHeader begins a table with another width or separator, after which the first table may continue.
	otherHeader
)

// classify returns the kind of a record.
func (h *header) classify(r record) recordKind {
	// If a file lacks its last line end, the next file begins within a record.
	fields := r.fields
	mark := bytes.Index(r.text, []byte(byteOrderMark))
	if mark > 0 && len(fields) > len(h.names) && len(r.text)-mark <= maxCopiedHeader {
		fields, _ = splitText(r.text[mark:], h.separator) // A text without fields is no header.
	}

	switch {
	case h.hasOtherSeparator(fields):
		return otherHeader
	case !h.isNamedBy(fields, mark == 0):
		return dataRow
	case h.hasColumnsInPlace(fields):
		return repeatedHeader
	case len(fields) == len(h.names) || h.hasAllNamesIn(fields):
		return reorderedHeader
	case h.isAppendedTo(fields):
		return repeatedHeader
	default:
		return otherHeader
	}
}

// isNamedBy reports whether the fields are a header with the declared columns.
func (h *header) isNamedBy(fields []string, isBehindMark bool) bool {
	// This test is cheap, and excludes nearly all rows.
	first := trimName(h.columns[0].name)
	if !slices.ContainsFunc(fields, func(field string) bool { return strings.EqualFold(trimName(field), first) }) {
		return false
	}

	// A single name could as well be a value, so it needs a byte order mark or unread columns beside it.
	if len(h.declared.names) == 1 && !isBehindMark {
		return len(h.names) > 1 && (h.hasAllNamesIn(fields) || h.hasMostNamesIn(fields))
	}
	return h.declared.isIn(fields)
}

// isAppendedTo reports whether the fields are a row and then the header, without a line end between them. The row's
// last value and the header's first name are then one field.
func (h *header) isAppendedTo(fields []string) bool {
	start := len(fields) - len(h.names)
	return start > 0 && strings.Contains(fields[start], h.names[0]) && h.hasColumnsInPlace(fields[start:])
}

// hasOtherSeparator reports whether the fields are a header that the file's separator has not split.
func (h *header) hasOtherSeparator(fields []string) bool {
	if len(fields) != 1 || len(h.names) == 1 || len(fields[0]) > maxCopiedHeader {
		return false
	}

	text := []byte(fields[0] + "\n")
	return slices.ContainsFunc([]byte(separators), func(separator byte) bool {
		if bytes.IndexByte(text, separator) < 0 {
			return false
		}
		names, _ := splitText(text, separator) // A text without fields is no header.
		return h.isNamedBy(names, false)
	})
}

// hasColumnsInPlace reports whether the fields name each declared column where the header does.
func (h *header) hasColumnsInPlace(fields []string) bool {
	return !slices.ContainsFunc(h.columns, func(c column) bool {
		return !isSameName(fieldAt(fields, c.position), c.name)
	})
}

// hasAllNamesIn reports whether the fields have all names of the header, also those of the unread columns.
func (h *header) hasAllNamesIn(fields []string) bool { return h.allNames().isIn(fields) }

// hasMostNamesIn reports whether the fields have more than half of the header's names. An empty field does not count.
func (h *header) hasMostNamesIn(fields []string) bool {
	all := h.allNames()
	found := all.positionsIn(fields)
	delete(found, "")
	return len(found) > len(all.names)/2
}

// allNames returns the set of the header's names. Those of the first columns identify even a very wide header, and
// comparing only them bounds the memory.
func (h *header) allNames() nameSet {
	const maxCompared = 20_000
	if h.all.names == nil {
		h.all = newNameSet(h.names[:min(len(h.names), maxCompared)])
	}
	return h.all
}
