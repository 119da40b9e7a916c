package folder

import (
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
)

// byteOrderMark begins many files, and so stands before each header of files that were joined.
const byteOrderMark = "\ufeff"

// decodeFields converts fields from the fallback encoding to UTF-8, and reports whether all are valid in that encoding.
//
// A record is split before it is decoded, so that declaring an encoding cannot move a row. That works for Shift JIS,
// GB 18030 and Big5 too, whose characters never contain the byte of a quote, a separator or a line end.
func decodeFields(fields []string, fallback encoding.Encoding) bool {
	if fallback == nil {
		return false
	}

	decoder := fallback.NewDecoder()
	areValid := true
	for i, field := range fields {
		if isASCII(field) {
			continue
		}

		// A decoder replaces the bytes that its encoding lacks, and returns no error for them.
		text, err := decodeField(field, decoder)
		if err != nil || strings.ContainsRune(text, utf8.RuneError) {
			areValid = false
		} else {
			fields[i] = text
		}
	}
	return areValid
}

// decodeNames converts the fields of a text that may be the header. A name that cannot be converted stays as it is,
// because it may be that of an unread column.
func decodeNames(names []string, text []byte, fallback encoding.Encoding) {
	if len(text) <= maxCopiedHeader && !utf8.Valid(text) {
		decodeFields(names, fallback)
	}
}

// decodeField is like Decoder.String, which would take several times the memory of a large result.
func decodeField(field string, decoder *encoding.Decoder) (string, error) {
	const large = 64 << 10
	if len(field) < large {
		return decoder.String(field)
	}

	var text strings.Builder
	text.Grow(len("€") * len(field)) // No byte becomes a longer character than the euro sign.
	_, err := io.Copy(&text, decoder.Reader(strings.NewReader(field)))
	return text.String(), err
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(char rune) bool { return char >= utf8.RuneSelf })
}

// encodingRemedy returns the advice for a text that is not UTF-8.
func encodingRemedy(fallback encoding.Encoding) string {
	if fallback == nil {
		return "save the file as UTF-8, or set folder.Format.Fallback to its encoding"
	}
	return "save the file as UTF-8, or check that folder.Format.Fallback is its encoding"
}
