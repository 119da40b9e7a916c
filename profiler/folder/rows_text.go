package folder

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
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
	errIsMixed = errors.New("is UTF-8, but other rows are not; save the whole file as UTF-8 with a byte order mark")
)

// fileText is the content of a file as UTF-8, with "\n" for each line end.
type fileText struct {
	*bufio.Reader
	declared declaredDecoder
	// source is the file under a declared encoding other than UTF-8, and otherwise nil.
	source *judgedFile
	// oneByte encodes into the declared encoding if that has one byte for each character, and is otherwise nil.
	oneByte *encoding.Encoder
}

// declaredDecoder decodes the files that have no byte order mark.
type declaredDecoder struct {
	transform.Transformer
	// isUsed says that the file has no byte order mark.
	isUsed bool
}

func (d *declaredDecoder) Transform(dst, src []byte, atEOF bool) (written, read int, _ error) {
	d.isUsed = true
	return d.Transformer.Transform(dst, src, atEOF)
}

func newFileText(r io.Reader, declared encoding.Encoding) *fileText {
	// UTF-8 stays as it is, because its decoder would replace the invalid bytes for which a row has to be rejected.
	t := &fileText{declared: declaredDecoder{Transformer: transform.Nop}}
	if declared != nil && declared != unicode.UTF8 && declared != unicode.UTF8BOM {
		t.declared.Transformer = declared.NewDecoder()
		t.source = &judgedFile{rest: r}
		r = t.source
	}
	if _, isOneByte := declared.(*charmap.Charmap); isOneByte {
		t.oneByte = declared.NewEncoder()
	}

	decoded := transform.NewReader(r, unicode.BOMOverride(&t.declared))
	t.Reader = bufio.NewReader(transform.NewReader(decoded, lineEnds{}))
	return t
}

// isConverted reports whether the text comes from a declared encoding other than UTF-8.
func (t *fileText) isConverted() bool { return t.declared.isUsed && t.source != nil }

// checkEncoding returns an error if the bytes behind some lines of the text contradict the file's encoding.
func (t *fileText) checkEncoding(lines []byte) error {
	switch {
	case !utf8.Valid(lines):
		return errNotUTF8
	case !t.isConverted() || isASCII(lines):
		return nil
	case t.source.isUTF8: // Most encodings accept nearly all bytes, and would turn the UTF-8 of "ü" into "Ã¼".
		return errIsUTF8
	case bytes.Contains(lines, []byte(string(utf8.RuneError))): // A decoder writes this for the bytes that it lacks.
		return errNotDeclared
	case t.oneByte != nil && t.wasUTF8(lines):
		return errIsMixed
	default:
		return nil
	}
}

// wasUTF8 reports whether the bytes behind some lines are UTF-8 for characters that the declared encoding has too.
// Bytes that are valid UTF-8 by chance, such as those of "SPÓŁKA" in Windows-1250, mostly yield another script.
func (t *fileText) wasUTF8(lines []byte) bool {
	original, err := t.oneByte.Bytes(lines)
	if err != nil || !utf8.Valid(original) || isASCII(original) {
		return false
	}

	_, err = t.oneByte.Bytes(original)
	return err == nil
}

func isASCII(text []byte) bool { return !bytes.ContainsFunc(text, isBeyondASCII) }

func isBeyondASCII(char rune) bool { return char >= utf8.RuneSelf }

// sampleSize is the number of bytes by which a file is judged. The bytes of a single row can be valid UTF-8 by chance.
const sampleSize = 64 << 10

// judgedFile passes the bytes of a file on. Before it returns the first one beyond ASCII, it reads ahead to find out
// whether the file is UTF-8.
type judgedFile struct {
	rest             io.Reader
	isJudged, isUTF8 bool
}

func (f *judgedFile) Read(b []byte) (int, error) {
	size, err := f.rest.Read(b)
	if f.isJudged {
		return size, err
	}
	start := bytes.IndexFunc(b[:size], isBeyondASCII)
	if start < 0 {
		return size, err
	}

	var ahead []byte
	if err == nil {
		ahead, err = io.ReadAll(io.LimitReader(f.rest, int64(sampleSize-(size-start))))
	}
	if err != nil && err != io.EOF { //nolint:errorlint // A wrapped io.EOF is an error of the file.
		return start, err
	}

	f.isJudged = true
	f.isUTF8 = isUTF8Sample(slices.Concat(b[start:size], ahead))
	f.rest = io.MultiReader(bytes.NewReader(ahead), f.rest)
	return size, nil
}

// isUTF8Sample reports whether a sample is UTF-8. A full one may end inside a character.
func isUTF8Sample(sample []byte) bool {
	for rest := sample; len(rest) > 0; {
		char, size := utf8.DecodeRune(rest)
		if char == utf8.RuneError && size == 1 {
			return len(sample) >= sampleSize && !utf8.FullRune(rest)
		}
		rest = rest[size:]
	}
	return true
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
