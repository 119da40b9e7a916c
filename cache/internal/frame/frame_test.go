package frame

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"testing"
)

// The bytes of a frame, PROTOCOL.md §10.2. Its kind and body spell "123456789", the standard test text for a CRC.
func TestBytes(t *testing.T) {
	const want = "ad" + "000008" + "e3069283" + "31" + "3233343536373839"
	if got := hex.EncodeToString(New('1', []byte("23456789"))); got != want {
		t.Errorf("written %s, want %s", got, want)
	}
}

func TestReaderChecksEachFrame(t *testing.T) {
	const limit = 4
	good := New(Live, []byte("body"))
	flipped := func(i int) []byte {
		b := bytes.Clone(good)
		b[i] ^= 1
		return b
	}
	for _, tt := range []struct {
		name  string
		bytes []byte
		want  error
	}{
		{"whole", good, nil},
		{"nothing", nil, io.EOF},
		{"cut", good[:len(good)-1], io.ErrUnexpectedEOF},
		{"damaged length", flipped(3), ErrChecksum},
		{"damaged kind", flipped(8), ErrChecksum},
		{"damaged body", flipped(HeaderSize), ErrChecksum},
		{"above the limit", New(Live, make([]byte, limit+1)), ErrTooLarge},
	} {
		kind, body, err := NewReader(bytes.NewReader(tt.bytes), limit).Next()
		if !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		}
		if err == nil && !bytes.Equal(New(kind, body), good) {
			t.Errorf("%s: read kind %d with the body %q", tt.name, kind, body)
		}
	}
}
