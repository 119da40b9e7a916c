package folder

import (
	"bytes"
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file compares the names of columns, and finds the header of a further table among the rows.

var (
	errSameHeader  = errors.New("the row repeats the header")
	errOtherHeader = errors.New("a second header begins another table, so the rest of the file was not read; " +
		"delete this line, and remove the rows below it or give them the columns of the first header")
)

// checkNotRepeated returns an error if a record is a header, and not a row.
func (h *header) checkNotRepeated(r *record) error {
	count, hasWord := h.known.countIn(r.fields)
	if count > 0 && h.isSameAs(r) {
		return errSameHeader
	}

	// The header of another file may have other separators, or lack the line end before its byte order mark.
	isUnsplit := len(r.fields) <= 1 && len(h.names) > 1
	isAppended := len(r.fields) > len(h.names) && bytes.Contains(r.text, []byte(byteOrderMark))
	if isUnsplit || isAppended {
		count, hasWord = h.known.countIn(cellsOf(r.text))
	}

	// Columns may be named by numbers, which are ordinary values too.
	if count >= 2 && hasWord {
		return errOtherHeader
	}
	return nil
}

// cellsOf splits the beginning of a text at all separators and at byte order marks, and ignores its quotes.
func cellsOf(text []byte) []string {
	endsCell := func(char rune) bool { return strings.ContainsRune(separators+byteOrderMark, char) }
	return strings.FieldsFunc(string(text[:min(len(text), maxFields)]), endsCell)
}

// isSameAs reports whether a record has the names of the header in their places. A single name could as well be a
// value, so it needs a byte order mark before it.
func (h *header) isSameAs(r *record) bool {
	for i := range max(len(h.names), len(r.fields)) {
		if foldName(fieldAt(r.fields, i)) != fieldAt(h.names, i) {
			return false
		}
	}
	return len(h.names) > 1 || bytes.HasPrefix(r.text, []byte(byteOrderMark))
}

// nameSet has the names of a header, as [foldName] returns them.
type nameSet struct {
	names map[string]bool

	// These two spare nearly all values the search in names. mayBegin has the first bytes of the names in both letter
	// cases, and those of what trimName removes. lengths has a bit for the length of each name, under its first byte.
	mayBegin [256]bool
	lengths  [256]uint64
}

func newNameSet(names []string) *nameSet {
	set := &nameSet{names: map[string]bool{}}
	for _, name := range names {
		if name == "" {
			continue
		}

		set.names[name] = true
		upper := strings.ToUpper(name)
		lengths := lengthBit(name) | lengthBit(upper)
		set.lengths[name[0]] |= lengths
		set.lengths[upper[0]] |= lengths
	}

	for char, lengths := range set.lengths {
		set.mayBegin[char] = lengths != 0 || char <= '"' || char >= utf8.RuneSelf
	}
	return set
}

func lengthBit(name string) uint64 { return 1 << (uint(len(name)) % 64) }

// countIn returns how many of the cells are names of the set, and whether one of those has a letter.
func (s *nameSet) countIn(cells []string) (count int, hasWord bool) {
	for _, cell := range cells {
		if cell == "" || !s.mayBegin[cell[0]] {
			continue
		}

		name := trimName(cell)
		mayBeName := name != "" && s.lengths[name[0]]&lengthBit(name) != 0
		if mayBeName && s.names[foldName(name)] {
			count++
			hasWord = hasWord || strings.ContainsFunc(name, unicode.IsLetter)
		}
	}
	return count, hasWord
}

// foldName returns the same text for names that differ only in their letter case, or in what [trimName] removes. Some
// letters, such as the Greek sigma, have two forms in lower case.
func foldName(name string) string { return strings.ToLower(strings.ToUpper(trimName(name))) }

// trimName removes a byte order mark, and the spaces and quotes around a name. So a program can declare a name with
// or without its quotes to read a header such as `price, "item"`.
func trimName(name string) string {
	name = strings.TrimSpace(strings.TrimPrefix(name, byteOrderMark))
	if last := len(name) - 1; last > 1 && name[0] == '"' && name[last] == '"' {
		return strings.TrimSpace(name[1:last])
	}
	return name
}
