package folder

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
)

const (
	// maxRecord is the greatest size of a record in bytes of UTF-8, without its last line end.
	maxRecord = 16 << 20
	// maxFields is the greatest number of fields in a record.
	maxFields = 1_000_000
)

var (
	errTooLarge = fmt.Errorf("the record is larger than %d MiB, so the rest of the file was not read; "+
		"shorten it, or close its quote", maxRecord>>20)
	errTooManyFields = errors.New("the record has more than a million fields, so the rest of the file was not read; " +
		"remove the surplus separators, or add the missing line ends")
)

// record is a line of a CSV file, or the lines that a quoted value joins. It is valid until the next one is read.
type record struct {
	// text is the record as it stands in the file, without its last line end, and fields are its values.
	text   []byte
	fields []string
	// isTyped says that the record's quotes do not follow RFC 4180. If quoteErr is set too, it has no fields.
	isTyped  bool
	quoteErr error
}

// isEmpty reports whether the record is an empty row, which spreadsheets save with its separators. Stored checkpoints
// count a typed row such as `"", ""`, so skipping that would move the rows below.
func (r *record) isEmpty() bool { return !r.isTyped && areBlank(r.fields) }

// recordReader reads the records below the header with package encoding/csv. It is also the input of that package, so
// that it has the text of each record, and can enforce the limits before the memory is taken.
type recordReader struct {
	text      io.Reader
	separator byte
	parser    *csv.Reader
	current   record

	// kept has the text that the parser has received, from the input offset keptOffset and the line keptLine on. The
	// current record begins at the index start.
	kept       []byte
	keptOffset int64
	keptLine   int
	start      int
	// width counts the fields of a record that is large enough to have too many.
	width fieldCount
	// err is why the reading has ended before the end of the file.
	err error
}

func newRecordReader(text io.Reader, separator byte, firstLine int) *recordReader {
	r := &recordReader{text: text, separator: separator, keptLine: firstLine}
	r.parser = csv.NewReader(r)
	r.parser.Comma = rune(separator)
	r.parser.FieldsPerRecord = -1
	r.parser.ReuseRecord = true
	return r
}

// next returns the next record, or io.EOF. After any other error, it is unknown where a further record would begin.
func (r *recordReader) next() (*record, error) {
	previous := r.current.fields
	r.start = r.parsed()

	fields, err := r.parser.Read()
	switch {
	case r.err != nil:
		return nil, r.err
	case errors.Is(err, io.EOF):
		return nil, io.EOF
	case len(fields) < len(previous):
		clear(previous[len(fields):]) // The last fields of a wider record would keep its text in memory.
	}

	r.skipEmptyLines()
	text := r.kept[r.start:r.parsed()]
	if last := len(text) - 1; text[last] == '\n' {
		text = text[:last]
	}

	isTyped := err != nil
	if isTyped {
		fields, err = splitTyped(string(text), r.separator)
	}

	switch {
	case len(text) > maxRecord:
		return nil, lineError(r.line(), "%w", errTooLarge)
	case len(fields) > maxFields:
		return nil, lineError(r.line(), "%w", errTooManyFields)
	case isTyped && errors.Is(err, errOpenQuote):
		return nil, lineError(r.line(), "%w", err)
	}

	r.current.text = text
	r.current.fields = fields
	r.current.isTyped = isTyped
	r.current.quoteErr = err
	return &r.current, nil
}

// parsed returns the index in kept behind the record that the parser has last returned.
func (r *recordReader) parsed() int { return int(r.parser.InputOffset() - r.keptOffset) }

// line returns the number of the line in which the current record begins.
func (r *recordReader) line() int { return r.keptLine + bytes.Count(r.kept[:r.start], []byte{'\n'}) }

// skipEmptyLines moves the start of the current record behind the empty lines that the parser skips.
func (r *recordReader) skipEmptyLines() {
	for r.start < len(r.kept) && r.kept[r.start] == '\n' {
		r.start++
	}
}

// Read passes text to the parser. The parser calls it only when all that it has received belongs to the current record.
func (r *recordReader) Read(b []byte) (int, error) {
	r.dropEarlierRecords()
	switch {
	case len(r.kept) > maxRecord:
		r.err = lineError(r.line(), "%w", errTooLarge)
	case len(r.kept) >= maxFields && r.width.update(r.kept, r.separator) > maxFields:
		r.err = lineError(r.line(), "%w", errTooManyFields)
	}
	if r.err != nil {
		return 0, r.err
	}

	// An error that comes with bytes can wait, because the decoder returns it again at the next read.
	size, err := r.text.Read(b)
	if size > 0 {
		r.kept = append(r.kept, b[:size]...)
		return size, nil
	}

	if err != nil && err != io.EOF {
		r.err = readError(r.line(), err)
	}
	return 0, err
}

// dropEarlierRecords makes kept begin with the current record.
func (r *recordReader) dropEarlierRecords() {
	r.skipEmptyLines()
	if r.start == 0 {
		return
	}

	r.keptLine = r.line()
	r.keptOffset += int64(r.start)
	r.kept = append(r.kept[:0], r.kept[r.start:]...)
	r.start = 0
	r.width = fieldCount{}
}

// readError returns the ordinary error for a file that cannot be read.
func readError(line int, err error) error { return fmt.Errorf("read line %d: %w", line, err) }

// fieldCount counts the fields of a record while that is being read.
type fieldCount struct {
	// separators is the number of separators outside of quotes in the first size bytes.
	separators, size int
	isInQuotes       bool
}

// update returns the number of fields in the text, which has only grown since the last call.
func (c *fieldCount) update(text []byte, separator byte) int {
	for _, char := range text[c.size:] {
		if char == '"' {
			c.isInQuotes = !c.isInQuotes
		} else if char == separator && !c.isInQuotes {
			c.separators++
		}
	}

	c.size = len(text)
	return c.separators + 1
}
