package httphook

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"io"
	"slices"
	"strings"
)

// This file undoes the encodings of a call's body as streams, so that a large body takes no further memory.

// errUnreadable means that bytes are compressed with anything but gzip, or are too many to be searched for a status.
var errUnreadable = errors.New("the status of the call cannot be read")

// isEncoded reports whether the value of a header such as Content-Encoding names a compression.
func isEncoded(encoding string) bool {
	return encoding != "" && !strings.EqualFold(encoding, "identity")
}

// decompress undoes an encoding. Its result fails with errUnreadable if the encoding is neither gzip nor identity, or
// if the bytes are malformed.
func decompress(r io.Reader, encoding string) io.Reader {
	if !isEncoded(encoding) {
		return r
	}

	plain, err := gzip.NewReader(r)
	return &gzipReader{plain: plain, err: err}
}

// gzipReader distinguishes the errors of the compression from those of the content.
type gzipReader struct {
	plain *gzip.Reader
	// err is the first error of plain or of its creation. It is io.EOF for an empty input.
	err error
}

func (r *gzipReader) Read(b []byte) (n int, _ error) {
	if r.err == nil {
		n, r.err = r.plain.Read(b)
	}
	if r.err != nil && !errors.Is(r.err, io.EOF) {
		return n, errUnreadable
	}
	return n, r.err
}

// chunkReader applies decodeChunks to a stream.
type chunkReader struct {
	text io.Reader
	// block begins with the pending characters, which are too few to be decoded.
	block   [1024]byte
	pending int
	// Read returns decoded, which lies in buffer, and then err.
	buffer  [768]byte
	decoded []byte
	err     error
}

func (r *chunkReader) Read(b []byte) (int, error) {
	for len(r.decoded) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.err = r.decodeBlock()
	}

	n := copy(b, r.decoded)
	r.decoded = r.decoded[n:]
	return n, nil
}

// decodeBlock reads further text, and decodes its whole groups of four characters. At the end it decodes the rest too.
func (r *chunkReader) decodeBlock() error {
	n, readErr := r.text.Read(r.block[r.pending:])
	text := slices.DeleteFunc(r.block[:r.pending+n], func(c byte) bool { return c == '\r' || c == '\n' })

	whole := len(text)
	if !errors.Is(readErr, io.EOF) {
		whole -= whole % 4
	}

	var err error
	if r.decoded, err = decodeChunks(r.buffer[:0], text[:whole]); err != nil {
		return err
	}
	r.pending = copy(r.block[:], text[whole:])
	return readErr
}

// decodeChunks decodes base64 that may have padding in its middle, because gRPC-Web encodes each chunk by itself. It
// appends the result to decoded.
func decodeChunks(decoded, text []byte) (_ []byte, err error) {
	for len(text) > 0 {
		chunk, rest, _ := bytes.Cut(text, []byte("="))
		text = bytes.TrimLeft(rest, "=")

		if decoded, err = base64.RawStdEncoding.AppendDecode(decoded, chunk); err != nil {
			return nil, err
		}
	}
	return decoded, nil
}
