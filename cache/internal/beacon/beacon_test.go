package beacon

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// newBeacon returns a beacon of the cluster "test", and the addresses that it has received.
func newBeacon(id byte, keys ...byte) (*Beacon, *[]netip.AddrPort) {
	var shared [][32]byte
	for _, k := range keys {
		shared = append(shared, [32]byte{k})
	}
	var learned []netip.AddrPort
	return &Beacon{
		Tag:      [8]byte{0xda, 0xb3, 0x8b, 0x30, 0x2a, 0x24, 0xd5, 0x5c},
		Instance: [16]byte{id},
		Addr:     func() netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, id}), 7000) },
		Keys:     func() *secure.Keys { return secure.DeriveKeys("test", shared) },
		OnPeer:   func(a netip.AddrPort) { learned = append(learned, a) },
		Warn:     func(string) *zerolog.Event { return nil },
	}, &learned
}

func TestBeaconBytes(t *testing.T) {
	b, _ := newBeacon(1)
	const want = "494c4842" + "01" + "00" + "0032" + "dab38b302a24d55c" + "01000000000000000000000000000000" +
		"00000000000000000000ffff0a000001" + "1b58"
	if got := hex.EncodeToString(b.datagram()); got != want {
		t.Errorf("written %s, want %s", got, want)
	}
}

func TestBeaconParse(t *testing.T) {
	plain, _ := newBeacon(1)
	signed, _ := newBeacon(1, 7)
	p, s := plain.datagram(), signed.datagram()
	if len(s) != headerSize+macSize {
		t.Fatalf("a signed one has %d bytes", len(s))
	}
	with := func(b []byte, i int, v byte) []byte {
		c := bytes.Clone(b)
		c[i] ^= v
		return c
	}
	longer := func(b []byte) []byte {
		c := append(bytes.Clone(b[:headerSize]), 1, 2, 3)
		c[7] += 3
		return append(c, b[headerSize:]...)
	}
	for _, tt := range []struct {
		name string
		b    []byte
		keys []byte
		why  error
	}{
		{"plain", p, nil, nil},
		{"plain, more at the end", longer(p), nil, nil},
		{"plain where there is a key", p, []byte{7}, secure.ErrWrongKey},
		{"signed", s, []byte{7}, nil},
		{"signed, two keys", s, []byte{8, 7}, nil},
		{"signed with another key", s, []byte{8}, secure.ErrWrongKey},
		{"signed where there is no key", s, nil, secure.ErrWrongKey},
		{"signature changed", with(s, len(s)-1, 1), []byte{7}, secure.ErrWrongKey},
		{"address changed", with(s, 47, 1), []byte{7}, secure.ErrWrongKey},
		{"key id taken away", with(s, 5, s[5]), []byte{7}, secure.ErrWrongKey},
		{"not signed, longer", longer(s), []byte{7}, secure.ErrWrongKey},
		{"other cluster", with(p, 8, 1), nil, errCluster},
		{"wrong length", append(bytes.Clone(p), 0), nil, frame.ErrMalformed},
		{"other version", with(p, 4, 2), nil, errNotBeacon},
		{"heartbeat", with(p, 3, 'A'^'B'), nil, errNotBeacon},
		{"cut", p[:headerSize-1], nil, errNotBeacon},
		{"empty", nil, nil, errNotBeacon},
	} {
		b, _ := newBeacon(2, tt.keys...)
		id, addr, err := b.parse(tt.b)
		if !errors.Is(err, tt.why) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.why)
		}
		if err == nil && (id != [16]byte{1} || addr != plain.Addr()) {
			t.Errorf("%s: %v at %v", tt.name, id, addr)
		}
	}
}

func FuzzBeacon(f *testing.F) {
	plain, _ := newBeacon(1)
	signed, _ := newBeacon(1, 7)
	f.Add(plain.datagram())
	f.Add(signed.datagram())
	f.Fuzz(func(t *testing.T, d []byte) {
		if _, _, err := signed.parse(d); err == nil && !bytes.Equal(d, signed.datagram()) {
			t.Errorf("forged: %x", d)
		}
		if _, _, err := plain.parse(d); err == nil && len(d) < headerSize {
			t.Errorf("short: %x", d)
		}
	})
}

// echo is a multicast group whose only member receives its own datagrams.
type echo struct {
	in   chan []byte
	sent []time.Time
}

func (e *echo) Multicast(b []byte) error {
	e.sent = append(e.sent, time.Now())
	e.in <- b
	return nil
}

func (e *echo) Run(ctx context.Context, fn func([]byte, netip.AddrPort, bool)) error {
	for {
		select {
		case b := <-e.in:
			fn(b, netip.AddrPort{}, true)
		case <-ctx.Done():
			return nil
		}
	}
}

func (e *echo) Close() error { return nil }

func TestBeaconPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group := &echo{in: make(chan []byte, 1)}
		b, learned := newBeacon(1)
		ctx, cancel := context.WithCancel(t.Context())
		fails := 2
		b.Open = func() (Conn, error) {
			if fails--; fails >= 0 {
				return nil, errors.New("no network")
			}
			return group, nil
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			b.Run(ctx)
		}()
		time.Sleep(3*retryPause + time.Minute)
		cancel()
		<-done
		if len(group.sent) < 12 || len(group.sent) > 21 {
			t.Errorf("%d sent in a minute and some", len(group.sent))
		}
		if len(group.sent) > 3 && group.sent[2].Sub(group.sent[0]) >= time.Second {
			t.Error("not three in the first second")
		}
		if len(*learned) > 0 {
			t.Errorf("it learned of itself: %v", *learned)
		}
	})
}
