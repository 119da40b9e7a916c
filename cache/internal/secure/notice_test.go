package secure

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

func noticeBytes(o DeathNotice) []byte {
	b := append([]byte(noticeMagic), o.Instance[:]...)
	b = append(b, o.Secret[:]...)
	return binary.BigEndian.AppendUint64(b, uint64(o.Age))
}

// TestDeathNoticeInstead has a keeper answer a client that wants TLS.
func TestDeathNoticeInstead(t *testing.T) {
	want := DeathNotice{Instance: [16]byte{1, 2}, Secret: [32]byte{3, 4}, Age: 5 * time.Millisecond}
	all := noticeBytes(want)
	for _, cut := range []int{0, 1, 4, 59} { // where a segment may end
		client, keeper := connected(t)
		go func() {
			_, _ = keeper.Write(all[:cut])
			if cut > 0 {
				_, _ = io.ReadFull(keeper, make([]byte, 1)) // its ClientHello is here
			}
			_, _ = keeper.Write(all[cut:])
			_ = keeper.(*net.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, keeper)
		}()
		_, err := dialled(newTestGuard(t, "c", keyA), client)
		if o, ok := errors.AsType[*DeadError](err); !ok || o.Notice != want {
			t.Errorf("cut at %d: %v", cut, err)
		}
	}
}

func TestReadDeathNotice(t *testing.T) {
	good := noticeBytes(DeathNotice{Instance: [16]byte{1}, Age: time.Second})
	if len(good) != 60 {
		t.Fatalf("%d bytes", len(good))
	}
	edit := func(at int, v byte) []byte {
		b := bytes.Clone(good)
		b[at] = v
		return b
	}
	for _, tt := range []struct {
		b    []byte
		want error
	}{
		{good, nil}, {append(bytes.Clone(good), 1), nil},
		{nil, io.EOF}, {good[:59], io.ErrUnexpectedEOF},
		{edit(3, 'C'), frame.ErrMalformed}, {edit(52, 0x80), frame.ErrMalformed},
	} {
		if _, err := ReadDeathNotice(bytes.NewReader(tt.b)); !errors.Is(err, tt.want) {
			t.Errorf("%x: %v, want %v", tt.b, err, tt.want)
		}
	}
}
