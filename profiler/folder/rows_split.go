package folder

import (
	"bytes"
	"errors"
	"slices"
	"strings"
)

// maxFields is the greatest number of fields in a record.
const maxFields = 1_000_000

var (
	errTooManyFields = errors.New("the record has more than a million fields, so the rest of the file was not read; " +
		"remove the surplus separators, or add the missing line ends")
	errOpenQuote = errors.New("a quote is not closed at the end of its field, so the rest of the file " +
		"was not read; close it, and write each quote inside a quoted value twice")
)

// record is a line of a CSV file, or the lines that a quoted value joins. Its slices are valid until the next record is
// read.
type record struct {
	// line is the number of its first line.
	line int
	// text is the record as it stands in the file, and fields are its values.
	text   []byte
	fields []string
	// isEmpty is set for an empty row, which spreadsheets save with its separators.
	isEmpty bool
}

// recordReader finds the records in lines, and their fields. A field has one of three forms:
//
//	field            value
//	␣"a, ""b"""␣     a, "b"        A whole quoted value may have blanks around it, and line ends in it.
//	␣3.5" disk       ␣3.5" disk    A plain value does not begin with a quote, and stays as it was typed.
//	"a "b" c"        a "b" c       A loosely quoted value is an error, unless isLenient is set.
//
// Package encoding/csv can neither drop the blanks of only the first form, nor limit the number of fields.
type recordReader struct {
	lines     *lineReader
	separator byte
	// width is the number of fields in the header, or 0 while the header is unknown.
	width int

	// offset is how much of the lines' text belongs to the current record so far, and spans are its fields.
	offset int
	spans  []span
	// completeLineEnd is where the record's first line ends if that looks like a complete row, and 0 otherwise.
	completeLineEnd int
	// isLenient is set in a header, and after a quote that does not begin its field. Such a record was typed by hand.
	isLenient bool
	// fields is the memory for the values, which all records share.
	fields []string
}

// span is the place of a value in its record, without the quotes around it.
type span struct {
	start, end int32
	isQuoted   bool
}

// splitText returns the fields of a text that may be a header, or nil if the text is not one record.
func splitText(text []byte, separator byte) ([]string, error) {
	s := recordReader{lines: &lineReader{text: text}, separator: separator, isLenient: true}
	if err := s.scanRecord(); err != nil || s.offset < len(text) {
		return nil, err
	}
	return s.values(), nil
}

// next returns the next record. After an error, it is unknown where a further record would begin.
func (s *recordReader) next() (record, error) {
	lines := s.lines
	lines.discard(s.offset)
	s.offset = 0
	s.spans = s.spans[:0]
	s.isLenient = false

	err := errNoMoreLines
	if len(lines.text) > 0 || lines.readLine() {
		err = s.scanRecord()
	}

	switch {
	case lines.err != nil:
		return record{}, lines.err
	case isTooLarge(s.offset):
		return record{}, lines.tooLargeError()
	case errors.Is(err, errNoMoreLines):
		return record{}, err
	case err != nil:
		return record{}, lineError(lines.first, "%v", err)
	}

	// Stored checkpoints count a row such as `"", ""`, so skipping it would move the rows below.
	fields := s.values()
	isEmpty := !s.isLenient && areBlank(fields)
	return record{line: lines.first, text: lines.text[:s.offset], fields: fields, isEmpty: isEmpty}, nil
}

// scanRecord finds the spans of the record with which the lines begin.
func (s *recordReader) scanRecord() error {
	s.completeLineEnd = 0
	if end := s.lines.endOfLine(0); s.looksComplete(s.lines.text[:end]) {
		s.completeLineEnd = end
	}

	for len(s.spans) < maxFields {
		if !s.scanField() {
			return errOpenQuote
		}
		if s.lines.text[s.offset-1] == '\n' {
			return nil
		}
	}
	return errTooManyFields
}

// scanField adds the span of the next field, and reports whether the field has one of the three forms.
func (s *recordReader) scanField() bool {
	opening := s.offset
	if opening == 0 && bytes.HasPrefix(s.lines.text, []byte(byteOrderMark)) {
		opening = len(byteOrderMark)
	}
	opening = s.skipBlanks(opening)
	if s.lines.text[opening] != '"' {
		s.scanPlain()
		return true
	}

	isPadded := opening > s.offset
	s.isLenient = s.isLenient || isPadded

	closing := s.findSingleQuote(opening + 1)
	isWhole := closing < len(s.lines.text) && s.endsField(s.skipBlanks(closing+1))
	switch {
	case isPadded && (!isWhole || s.areUnrelated(opening, closing)):
		s.scanPlain()
	case isWhole:
		s.addQuoted(opening, closing)
	default:
		s.offset = closing // The record is at least so large, which may be the true error.
		return s.isLenient && s.scanLooselyQuoted(opening)
	}
	return true
}

// scanPlain adds the span of a value that is not quoted.
func (s *recordReader) scanPlain() {
	end := s.offset
	for ; !s.endsField(end); end++ {
		if s.lines.text[end] == '"' {
			s.isLenient = true
		}
	}

	s.spans = append(s.spans, span{start: int32(s.offset), end: int32(end)})
	s.offset = end + 1
}

// scanLooselyQuoted adds the span of a quoted value whose inner quotes are not doubled, and reports whether it ends.
// Below the header it has to end in its first line, because it could otherwise swallow rows.
func (s *recordReader) scanLooselyQuoted(opening int) bool {
	text := s.lines.text
	for i := opening + 1; i < len(text); i++ {
		switch {
		case text[i] == '\n' && s.width > 0:
			return false
		case text[i] == '"' && text[i+1] == '"':
			i++
		case text[i] == '"' && s.endsField(i+1):
			s.addQuoted(opening, i)
			return true
		}
	}
	return false
}

// addQuoted adds the span between two quotes, and moves on to the next field.
func (s *recordReader) addQuoted(opening, closing int) {
	s.spans = append(s.spans, span{start: int32(opening + 1), end: int32(closing), isQuoted: true})
	s.offset = s.skipBlanks(closing+1) + 1
}

// findSingleQuote returns the offset of the next quote that is not doubled, and reads further lines to find it. If
// there is none, it returns the length of the lines' text.
func (s *recordReader) findSingleQuote(offset int) int {
	for offset < len(s.lines.text) || s.lines.readLine() {
		rest := s.lines.text[offset:]
		switch i := bytes.IndexByte(rest, '"'); {
		case i < 0:
			offset += len(rest)
		case rest[i+1] == '"':
			offset += i + 2
		default:
			return offset + i
		}
	}
	return offset
}

// areUnrelated reports whether two quotes only seem to enclose a value, like two ditto marks, or an unclosed quote and
// an inch mark.
func (s *recordReader) areUnrelated(opening, closing int) bool {
	if closing < s.completeLineEnd {
		return s.endsField(s.skipBlanks(opening + 1)) // A ditto mark is alone in its field.
	}
	return s.wouldSwallowRows(opening, closing)
}

// wouldSwallowRows reports whether a line between two quotes is a complete row, or both of their own lines are.
func (s *recordReader) wouldSwallowRows(opening, closing int) bool {
	text := s.lines.text
	lastBreak := bytes.LastIndexByte(text[opening:closing], '\n')
	if s.width == 0 || lastBreak < 0 {
		return false
	}

	secondLine := s.lines.endOfLine(opening)
	lastLine := opening + lastBreak + 1
	for line := range bytes.Lines(text[secondLine:lastLine]) {
		if s.looksComplete(line) {
			return true
		}
	}

	// The first line may be too wide, because a value is often quoted for the separators in it.
	firstWidth := len(s.spans) + 1 + bytes.Count(text[opening:secondLine], []byte{s.separator})
	if firstWidth < s.width {
		return false
	}

	last := text[lastLine:s.lines.endOfLine(closing)]
	if s.looksComplete(last) {
		return true
	}

	// The last line may also have quoted or trailing separators.
	fields, _ := splitText(last, s.separator) // A text without fields is no row.
	return len(fields) >= s.width && areBlank(fields[s.width:])
}

// looksComplete reports whether a line has as many fields as the header if its quotes are ignored.
func (s *recordReader) looksComplete(line []byte) bool {
	return bytes.Count(line, []byte{s.separator})+1 == s.width
}

// skipBlanks returns the offset behind the spaces and tabs at this offset. A tab that separates fields is no blank.
func (s *recordReader) skipBlanks(offset int) int {
	text := s.lines.text
	for text[offset] == ' ' || (text[offset] == '\t' && s.separator != '\t') {
		offset++
	}
	return offset
}

// endsField reports whether a separator or a line end stands at this offset.
func (s *recordReader) endsField(offset int) bool {
	char := s.lines.text[offset]
	return char == s.separator || char == '\n'
}

// values returns the fields of the record that was scanned.
func (s *recordReader) values() []string {
	text := string(s.lines.text[:s.offset])

	clear(s.fields) // The last fields of a wider record would keep its text in memory.
	s.fields = slices.Grow(s.fields[:0], len(s.spans))
	for _, span := range s.spans {
		value := text[span.start:span.end]
		if span.isQuoted {
			value = strings.ReplaceAll(value, `""`, `"`)
		}
		s.fields = append(s.fields, value)
	}
	return s.fields
}
