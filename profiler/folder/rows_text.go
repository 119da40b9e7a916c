package folder

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// byteOrderMark begins many files, and so stands before each header of files that were joined.
const byteOrderMark = "\ufeff"

// These errors continue a sentence about a row or a header.
var (
	errNotUTF8     = errors.New("is not UTF-8; save the file as UTF-8, or set folder.Format.Encoding to its encoding")
	errNotDeclared = errors.New("is not in the encoding that folder.Format.Encoding declares; " +
		"save the file in that encoding, or as UTF-8 with a byte order mark")
	errIsUTF8 = errors.New("is UTF-8, but folder.Format.Encoding declares another encoding; save the file with a " +
		"byte order mark, or give its sender a Pattern and a Format of its own")
)

// fileText is the content of a file as UTF-8, with "\n" for each line end.
type fileText struct {
	*bufio.Reader
	declared declaredDecoder
}

// declaredDecoder decodes the files that have no byte order mark.
type declaredDecoder struct {
	transform.Transformer
	// encoder is nil for UTF-8, and isUsed says that the file has no byte order mark.
	encoder *encoding.Encoder
	isUsed  bool
}

func (d *declaredDecoder) Transform(dst, src []byte, atEOF bool) (written, read int, _ error) {
	d.isUsed = true
	return d.Transformer.Transform(dst, src, atEOF)
}

func newFileText(r io.Reader, declared encoding.Encoding) *fileText {
	// UTF-8 stays as it is, because its decoder would replace the invalid bytes for which a row has to be rejected.
	t := &fileText{declared: declaredDecoder{Transformer: transform.Nop}}
	if declared != nil && declared != unicode.UTF8 && declared != unicode.UTF8BOM {
		t.declared = declaredDecoder{Transformer: declared.NewDecoder(), encoder: declared.NewEncoder()}
	}

	decoded := transform.NewReader(r, unicode.BOMOverride(&t.declared))
	t.Reader = bufio.NewReader(transform.NewReader(decoded, lineEnds{}))
	return t
}

// isConverted reports whether the text comes from a declared encoding other than UTF-8.
func (t *fileText) isConverted() bool { return t.declared.isUsed && t.declared.encoder != nil }

// checkEncoding returns an error if the bytes behind some lines of the text contradict the file's encoding.
func (t *fileText) checkEncoding(lines []byte) error {
	switch {
	case !utf8.Valid(lines):
		return errNotUTF8
	case !t.isConverted() || isASCII(lines):
		return nil
	case bytes.Contains(lines, []byte(string(utf8.RuneError))): // A decoder writes this for the bytes that it lacks.
		return errNotDeclared
	}

	// Most encodings accept nearly all bytes, and would turn the UTF-8 of "ü" into "Ã¼".
	original, err := t.declared.encoder.Bytes(lines)
	if err == nil && utf8.Valid(original) && !isASCII(original) {
		return errIsUTF8
	}
	return nil
}

func isASCII(text []byte) bool {
	return !bytes.ContainsFunc(text, func(char rune) bool { return char >= utf8.RuneSelf })
}

// lineEnds turns CR and CR LF into LF. It also does so with CR CR LF, which is what becomes of CR LF when a Windows
// program writes it in text mode.
type lineEnds struct{ transform.NopResetter }

func (l lineEnds) Transform(dst, src []byte, atEOF bool) (written, read int, _ error) {
	for {
		plain := src[read:]
		if end := bytes.IndexByte(plain, '\r'); end >= 0 {
			plain = plain[:end]
		}
		size := copy(dst[written:], plain)
		written += size
		read += size

		switch rest := src[read:]; {
		case len(rest) == 0:
			return written, read, nil
		case written == len(dst):
			return written, read, transform.ErrShortDst
		case len(rest) > 1 && rest[1] == '\n':
			read += len("\r\n")
		case bytes.HasPrefix(rest, []byte("\r\r\n")):
			read += len("\r\r\n")
		case len(rest) < len("\r\r\n") && !atEOF:
			return written, read, transform.ErrShortSrc
		default:
			read++
		}

		dst[written] = '\n'
		written++
	}
}
