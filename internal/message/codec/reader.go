package codec

import "encoding/binary"

// reader reads the fields of a journal or a story. After an error it returns zeros.
type reader struct {
	rest    []byte
	damaged bool
	skims   bool // skims leaves all strings and lists empty, so that nothing is allocated.
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.rest = nil
		r.damaged = true
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// count reads the number of items that follow, each of which has at least one byte.
func (r *reader) count() int {
	n := r.number()
	if n > uint64(len(r.rest)) {
		r.rest = nil
		r.damaged = true
		return 0
	}
	return int(n)
}

func (r *reader) text() (text []byte) {
	// Most texts are so short that their length has one byte.
	if rest := r.rest; len(rest) > 0 && rest[0] < 0x80 && int(rest[0]) < len(rest) {
		end := 1 + int(rest[0])
		if end > 1 {
			text = rest[1:end:end]
		}
		r.rest = rest[end:]
		return text
	}

	if n := r.count(); n > 0 {
		text, r.rest = r.rest[:n:n], r.rest[n:]
	}
	return text
}

// skipTexts steps over n texts.
func (r *reader) skipTexts(n int) {
	for range n {
		r.text()
	}
}

// signed reads a number with a sign, in the format of binary.AppendVarint.
func (r *reader) signed() int64 {
	n := r.number()
	return int64(n>>1) ^ -int64(n&1)
}

// string reads a text as a string, which is empty if the reader only skims.
func (r *reader) string() string {
	if text := r.text(); !r.skims {
		return string(text)
	}
	return ""
}

// appendText appends the length of a text as a uvarint, and then its bytes.
func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func flagIf(set bool, flag uint64) uint64 {
	if set {
		return flag
	}
	return 0
}
