package folder

import (
	"bytes"
	"cmp"
	"errors"
	"regexp"
	"slices"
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
	if h.isSameAs(r) {
		return errSameHeader
	}

	// The header of another file may lack the line end before its byte order mark, or have other separators.
	cells := r.fields
	if len(r.fields) > len(h.names) {
		if _, appended, hasMark := bytes.Cut(r.text, []byte(byteOrderMark)); hasMark {
			cells = cellsOf(appended)
		}
	} else if len(r.fields) <= 1 && len(h.names) > 1 {
		cells = cellsOf(r.text)
	}

	if h.known.isHeader(cells) {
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
	// Nearly all rows end here, which spares them the folding of their first field.
	if h.names[0] != "" && h.known.find(fieldAt(r.fields, 0)) == "" {
		return false
	}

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

// isHeader reports whether the cells have at least two different names of the set, and no other cell is a number.
// Columns may be named by numbers, which are ordinary values too, so one of the names has to have a letter.
func (s *nameSet) isHeader(cells []string) bool {
	var first string
	var hasTwo, hasWord bool
	for _, cell := range cells {
		if name := s.find(cell); name != "" {
			first = cmp.Or(first, name)
			hasTwo = hasTwo || name != first
			hasWord = hasWord || strings.ContainsFunc(name, unicode.IsLetter)
		}
	}

	isValue := func(cell string) bool { return numberPattern.MatchString(cell) && s.find(cell) == "" }
	return hasTwo && hasWord && !slices.ContainsFunc(cells, isValue)
}

// find returns the name of the set that a cell has, or "".
func (s *nameSet) find(cell string) string {
	if cell == "" || !s.mayBegin[cell[0]] {
		return ""
	}

	name := trimName(cell)
	if name == "" || s.lengths[name[0]]&lengthBit(name) == 0 {
		return ""
	}

	name = foldName(name)
	if !s.names[name] {
		return ""
	}
	return name
}

// numberPattern matches a cell with a digit and no letter but that of an exponent, such as "-1.234,50 €",
// "02.03.2026" and "2.5E+01".
var numberPattern = regexp.MustCompile(`^\PL*\p{Nd}([eE][+-]\d)?\PL*$`)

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
