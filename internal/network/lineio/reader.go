// Package lineio reads and writes the lines of the streams between an instance and its programs. It limits their
// memory, and knows nothing of their content.
package lineio

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// Reader reads lines of a limited size.
type Reader struct {
	in    *bufio.Reader
	limit int
}

// NewReader returns a reader for lines of at most limit bytes, without their line feeds.
func NewReader(in io.Reader, limit int) *Reader {
	return &Reader{in: bufio.NewReaderSize(in, 64<<10), limit: limit}
}

// Next returns the next line without its line feed, or an error if the input ends before the line does. The line is
// valid until the next call.
//
// A line that exceeds the limit is truncated, but stays longer than the limit, so that the caller can detect it.
func (r *Reader) Next() (line []byte, _ error) {
	for {
		part, err := r.in.ReadSlice('\n')
		part = bytes.TrimSuffix(part, []byte{'\n'})
		if line == nil && err == nil {
			return part, nil
		}

		if len(line) <= r.limit {
			line = append(line, part...)
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
}

// HasLine reports whether [Reader.Next] can return a line without waiting for the input.
func (r *Reader) HasLine() bool {
	buffered, _ := r.in.Peek(r.in.Buffered()) // Those bytes are there.
	return bytes.IndexByte(buffered, '\n') >= 0
}
