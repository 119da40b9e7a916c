package heartbeat

import (
	"encoding/binary"
	"math/bits"
	"net/netip"
	"time"
	"unique"
)

// wire is a buffer that either encodes or decodes the fields of a packet. Both directions use the same code,
// so they cannot disagree on the order of the fields. Numbers are big endian.
type wire struct {
	buf   []byte // the bytes that were written so far, or that are still to be read
	reads bool   // true for decoding, false for encoding
	err   error  // error of the first field that could not be read; this field and all later ones are zero
}

// next returns the next n bytes of the datagram that is being read.
func (w *wire) next(n int) []byte {
	if n > len(w.buf) {
		w.buf = nil
		w.err = ErrShort
		return nil
	}

	b := w.buf[:n]
	w.buf = w.buf[n:]
	return b
}

// bytes encodes or decodes a field of fixed size.
func (w *wire) bytes(field []byte) {
	if w.reads {
		copy(field, w.next(len(field)))
		return
	}
	w.buf = append(w.buf, field...)
}

// number encodes or decodes unsigned numbers, each with the size of its type.
func number[T ~uint8 | ~uint16 | ~uint32 | ~uint64](w *wire, fields ...*T) {
	size := bits.Len64(uint64(^T(0))) / 8
	for _, f := range fields {
		var b [8]byte
		binary.BigEndian.PutUint64(b[:], uint64(*f))
		w.bytes(b[8-size:])
		if w.reads { // do not change the field when writing, because several goroutines may write the same packet
			*f = T(binary.BigEndian.Uint64(b[:]))
		}
	}
}

// milliseconds encodes or decodes a duration as a 32-bit number of milliseconds.
func (w *wire) milliseconds(d *time.Duration) {
	ms := uint32(d.Milliseconds())
	number(w, &ms)
	if w.reads {
		*d = time.Duration(ms) * time.Millisecond
	}
}

// address encodes or decodes an IP address and port. Port 0 stands for no address.
func (w *wire) address(a *netip.AddrPort) {
	var ip [16]byte
	if a.IsValid() {
		ip = a.Addr().As16()
	}

	port := a.Port()
	w.bytes(ip[:])
	number(w, &port)

	if w.reads && port != 0 {
		*a = netip.AddrPortFrom(netip.AddrFrom16(ip).Unmap(), port)
	}
}

// text encodes or decodes a string that is preceded by one byte with its length.
func (w *wire) text(s *string) {
	length := uint8(len(*s))
	number(w, &length)
	if w.reads {
		*s = unique.Make(string(w.next(int(length)))).Value() // do not allocate a name again that was read before
		return
	}
	w.buf = append(w.buf, *s...)
}
