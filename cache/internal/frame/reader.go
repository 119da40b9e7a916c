package frame

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"
)

// Reader reads frames from a stream.
type Reader struct {
	conn  io.Reader
	in    *bufio.Reader // reads from conn through the method Read
	Limit int           // largest body in bytes; small until the first frame of the peer was accepted

	// Alive is an optional callback that extends the connection's deadlines, so that a large frame does not
	// time out while data is still arriving. Read calls it at most once per r.Interval.
	Alive         func(now time.Time) error
	Interval      time.Duration
	aliveCalledAt time.Time
}

// NewReader returns a Reader that accepts bodies of up to limit bytes.
func NewReader(conn io.Reader, limit int) *Reader {
	r := &Reader{conn: conn, Limit: limit}
	r.in = bufio.NewReaderSize(r, 4<<10)
	return r
}

// Read reads from the connection, and periodically calls r.Alive to extend the deadlines.
func (r *Reader) Read(b []byte) (int, error) {
	if now := time.Now(); r.Alive != nil && now.Sub(r.aliveCalledAt) > r.Interval {
		r.aliveCalledAt = now
		if err := r.Alive(now); err != nil {
			return 0, err
		}
	}
	return r.conn.Read(b)
}

// Ready reports whether the buffer has another whole frame.
func (r *Reader) Ready() bool {
	b, _ := r.in.Peek(r.in.Buffered())
	if len(b) < HeaderSize {
		return false
	}
	length, _ := BodyLength(b)
	return len(b) >= HeaderSize+length
}

// Next returns the next frame. Its body is valid until the following call. After an error nothing has been
// consumed.
func (r *Reader) Next() (Kind, []byte, error) {
	b, err := r.peek(HeaderSize)
	if err != nil {
		return 0, nil, err
	}

	length, ok := BodyLength(b)
	if !ok {
		return 0, nil, ErrChecksum
	}
	if length > r.Limit {
		return 0, nil, fmt.Errorf("%w: a frame has %d bytes, and at most %d are allowed",
			ErrTooLarge, length, r.Limit)
	}

	if b, err = r.peek(HeaderSize + length); err != nil {
		return 0, nil, err
	}
	if crc32.Update(0, castagnoli, b[8:]) != binary.BigEndian.Uint32(b[4:]) {
		return 0, nil, ErrChecksum
	}

	_, _ = r.in.Discard(len(b)) // cannot fail after Peek
	return Kind(b[8]), b[HeaderSize:], nil
}

// Buffered returns the number of bytes that were read from the stream and not consumed yet.
func (r *Reader) Buffered() int { return r.in.Buffered() }

// SkipByte consumes one byte, so that the caller can search for the next frame after a damaged one.
func (r *Reader) SkipByte() { _, _ = r.in.Discard(1) }

// peek returns the next n bytes, which stay in the buffer.
func (r *Reader) peek(n int) ([]byte, error) {
	if n > r.in.Size() {
		r.in = bufio.NewReaderSize(r.in, max(n, 2*r.in.Size()))
	}

	b, err := r.in.Peek(n)
	if errors.Is(err, io.EOF) && len(b) > 0 {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}
