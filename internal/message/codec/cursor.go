package codec

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
)

// cursor encodes or decodes the fields of a message in sequence. It remembers the first error.
type cursor struct {
	buf      []byte // the bytes written so far, or the bytes left to decode
	decoding bool
	err      error
}

func (c *cursor) fail(err error) { c.err = cmp.Or(c.err, err) }

// hasMore reports whether bytes are left to decode.
func (c *cursor) hasMore() bool { return c.decoding && len(c.buf) > 0 }

// byteField encodes or decodes a single byte.
func byteField[T ~uint8](c *cursor, v *T) {
	switch {
	case !c.decoding:
		c.buf = append(c.buf, byte(*v))
	case len(c.buf) > 0:
		*v = T(c.buf[0])
		c.buf = c.buf[1:]
	default:
		c.fail(io.ErrUnexpectedEOF)
	}
}

// numberField encodes or decodes an unsigned varint. It fails if the number is greater than most.
func numberField[T int | uint32 | uint64](c *cursor, v *T, most uint64) {
	n := uint64(*v)
	if c.decoding {
		var size int
		n, size = binary.Uvarint(c.buf)
		switch {
		case size == 0:
			c.fail(io.ErrUnexpectedEOF)
		case size < 0:
			c.fail(errors.New("an encoded number is too large for 64 bits"))
		default:
			*v = T(n)
			c.buf = c.buf[size:]
		}
	} else {
		c.buf = binary.AppendUvarint(c.buf, n)
	}

	if n > most {
		c.fail(fmt.Errorf("the number %d is too large; the limit is %d", n, most))
	}
}

// signed encodes or decodes a number with a sign, in the format of binary.AppendVarint.
func (c *cursor) signed(v *int64) {
	n := uint64(*v)<<1 ^ uint64(*v>>63)
	numberField(c, &n, math.MaxUint64)
	*v = int64(n>>1) ^ -int64(n&1)
}

// textField encodes or decodes a length-prefixed string or byte slice of at most maxLen bytes.
func textField[T string | []byte](c *cursor, v *T, maxLen int) {
	size := uint64(len(*v))
	if c.decoding {
		numberField(c, &size, math.MaxUint64)
		if size > uint64(len(c.buf)) {
			c.fail(io.ErrUnexpectedEOF)
		}
	} else {
		c.buf = append(binary.AppendUvarint(c.buf, size), *v...)
	}

	if size > uint64(maxLen) {
		c.fail(fmt.Errorf("a field of %d bytes is too long; the limit is %d", size, maxLen))
	}
	if c.decoding && c.err == nil && size > 0 {
		*v = T(c.buf[:size:size])
		c.buf = c.buf[size:]
	}
}
