package ping33

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// recorded is one ping of a Java instance, with what it was made from.
type recorded struct {
	ping Ping
	port string // as it was written
	b    []byte
}

func recordings(t testing.TB) (all []recorded) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", "pings.txt"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) == 0 || f[0] == "#" {
			continue
		}
		if len(f) != 6 {
			t.Fatalf("%q has %d fields", line, len(f))
		}
		if f[0] == "-" { // before Interlok 3.8
			f[0], f[1] = "", "0"
		}
		number := func(s string) int64 {
			n, err := strconv.ParseInt(s, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		id, err := hex.DecodeString(strings.ReplaceAll(f[2], "-", ""))
		if err != nil {
			t.Fatal(err)
		}
		b, err := hex.DecodeString(f[5])
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, recorded{
			Ping{Host: f[0], Port: uint16(number(f[1])), Instance: heartbeat.InstanceID(id),
				Type: uint32(number(f[3])), Position: int32(number(f[4]))},
			f[1], b,
		})
		if got := heartbeat.InstanceID(id).UUID(); got != f[2] {
			t.Errorf("UUID() = %s, want %s", got, f[2])
		}
	}
	if len(all) < 14 {
		t.Fatalf("only %d recordings", len(all))
	}
	return all
}

// TestPingRecorded: what a Java instance wrote is read, and written the same.
// PROTOCOL.md §11.1.
func TestPingRecorded(t *testing.T) {
	for _, r := range recordings(t) {
		var got Ping
		if err := got.UnmarshalBinary(r.b); err != nil || got != r.ping {
			t.Errorf("%x\nreads as %+v, %v\nwant     %+v", r.b, got, err, r.ping)
		}
		if strconv.Itoa(int(r.ping.Port)) != r.port {
			continue // a number that Java repeats as it was configured
		}
		b, err := r.ping.AppendBinary([]byte("before"))
		if err != nil || string(b[:6]) != "before" || !bytes.Equal(b[6:], r.b) {
			t.Errorf("%+v\nis written as %x, %v\nwant          %x", r.ping, b[min(6, len(b)):], err, r.b)
		}
	}
}

// TestPingRefused: one wrong byte each. PROTOCOL.md §11.1.
func TestPingRefused(t *testing.T) {
	good, err := (&Ping{Host: "10.0.0.1", Port: 4444, Instance: heartbeat.InstanceID{1}, Type: Slave,
		Position: 2}).AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	edit := func(at int, with string) []byte {
		b := slices.Clone(good)
		copy(b[at:], with)
		return b
	}
	zeros := func(n int) string { return string(make([]byte, n)) }
	for _, tt := range []struct {
		name string
		b    []byte
		want error
	}{
		{"good", good, nil},
		{"nothing", nil, heartbeat.ErrShort},
		{"a byte short", good[:69], heartbeat.ErrShort},
		{"without host and port", good[46:], nil},
		{"that, a byte short", good[47:], heartbeat.ErrShort},
		{"that, a byte long", good[45:], heartbeat.ErrShort},
		{"that, without an instance", append(make([]byte, 16), good[62:]...), heartbeat.ErrField},
		{"a byte long", append(slices.Clone(good), 0), heartbeat.ErrLength},
		{"no host", edit(0, zeros(40)), heartbeat.ErrField},
		{"text after the host's end", edit(20, "x"), heartbeat.ErrField},
		{"a space in the host", edit(3, " "), heartbeat.ErrField},
		{"a line break in the host", edit(3, "\n"), heartbeat.ErrField},
		{"a byte that is no text", edit(3, "\xff"), heartbeat.ErrField},
		{"no port", edit(40, zeros(6)), heartbeat.ErrField},
		{"a space after the port", edit(40, "80 \x00\x00\x00"), nil},
		{"a port of letters", edit(40, "http"), heartbeat.ErrField},
		{"a negative port", edit(40, "-1\x00\x00"), heartbeat.ErrField},
		{"a port too great", edit(40, "65536\x00"), heartbeat.ErrField},
		{"text after the port's end", edit(40, "80\x00\x001"), heartbeat.ErrField},
		{"no instance", edit(46, zeros(16)), heartbeat.ErrField},
		{"type 0", edit(62, "\x00\x00\x00\x00"), heartbeat.ErrField},
		{"type 3", edit(62, "\x00\x00\x00\x03"), heartbeat.ErrField},
		{"type 2 little endian", edit(62, "\x02\x00\x00\x00"), heartbeat.ErrField},
		{"position -1", edit(66, "\xff\xff\xff\xff"), heartbeat.ErrField},
		{"the least position", edit(66, "\x80\x00\x00\x00"), heartbeat.ErrField},
	} {
		p := Ping{Host: "before"}
		if err := p.UnmarshalBinary(tt.b); !errors.Is(err, tt.want) || (tt.want == nil) != (err == nil) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		} else if err != nil && p != (Ping{}) {
			t.Errorf("%s: after the error it holds %+v", tt.name, p)
		}
	}
	for name, p := range map[string]Ping{
		"host too long": {Host: strings.Repeat("a", 41), Instance: heartbeat.InstanceID{1}, Type: Slave},
		"no instance":   {Host: "a", Type: Slave},
		"no type":       {Host: "a", Instance: heartbeat.InstanceID{1}},
		"position":      {Host: "a", Instance: heartbeat.InstanceID{1}, Type: Slave, Position: -1},
	} {
		if b, err := p.AppendBinary([]byte{7}); !errors.Is(err, heartbeat.ErrField) || len(b) != 1 {
			t.Errorf("%s: AppendBinary = %x, %v; want 07 and ErrField", name, b, err)
		}
	}
}

// TestPingCodec: what of a packet goes over the wire and comes back.
func TestPingCodec(t *testing.T) {
	c, err := NewCodec("host", 20001)
	if err != nil || c.Name() != "host:20001" {
		t.Fatalf("codec has name %q, error %v; want host:20001", c.Name(), err)
	}
	for _, tt := range []struct {
		state, want heartbeat.State
		position    uint16
		wantPos     uint16
	}{
		{heartbeat.StateSlave, heartbeat.StateSlave, 3, 3},
		{heartbeat.StateListening, heartbeat.StateSlave, 0, 0},
		{heartbeat.StateOpening, heartbeat.StateMaster, 4, 0},
		{heartbeat.StateMaster, heartbeat.StateMaster, 0, 0},
		{heartbeat.StateDraining, heartbeat.StateMaster, 0, 0},
		{heartbeat.StateStopping, heartbeat.StateSlave, 65535, 65535},
	} {
		b, err := c.Seal(nil, &heartbeat.Packet{State: tt.state, Instance: heartbeat.InstanceID{9},
			Position: tt.position, Name: "ignored"})
		if err != nil || len(b) != Size {
			t.Fatalf("%v: %d bytes, %v", tt.state, len(b), err)
		}
		before := c.seq
		p := &heartbeat.Packet{Epoch: 7, Votes: 1, Heard: []heartbeat.Heard{{Seq: 1}}} // Open has to clear these.
		if err := c.Open(b, p); err != nil {
			t.Fatal(err)
		}
		want := heartbeat.Packet{
			Kind: heartbeat.KindHeartbeat, State: tt.want, Flags: heartbeat.FlagCandidate,
			Instance: heartbeat.InstanceID{9},
			Seq:      before + 1, Position: tt.wantPos, Name: "host:20001", Heard: p.Heard,
		}
		if !reflect.DeepEqual(p, &want) || len(p.Heard) != 0 {
			t.Errorf("%v: got %+v\nwant %+v", tt.state, p, want)
		}
	}

	far, _ := (&Ping{Host: "::1", Instance: heartbeat.InstanceID{9}, Type: Slave,
		Position: math.MaxInt32}).AppendBinary(nil)
	var p heartbeat.Packet
	if err := c.Open(far, &p); err != nil || p.Position != math.MaxUint16 || p.Name != "[::1]:0" {
		t.Errorf("Open = %+v, %v; want position 65535 and the name [::1]:0", p, err)
	}
	// A ping of 24 bytes names its sender by the id, and that name makes one.
	if err := c.Open(far[46:], &p); err != nil || p.Name != (heartbeat.InstanceID{9}).UUID() ||
		p.Position != math.MaxUint16 {
		t.Errorf("Open of a short ping = %+v, %v; want position 65535 and the UUID as the name", p, err)
	}
	if b, err := c.Seal(nil, &p); err != nil || len(b) != SizeOld {
		t.Errorf("Seal = %x, %v; want %d bytes", b, err, SizeOld)
	}
	if err := c.Open(far, &p); err != nil {
		t.Error(err)
	}
	if p.Name != "[::1]:0" {
		t.Errorf("the name is %q, want [::1]:0", p.Name)
	}
	if err := c.Open(far[:3], &p); !errors.Is(err, heartbeat.ErrShort) ||
		!reflect.DeepEqual(&p, &heartbeat.Packet{Heard: p.Heard}) {
		t.Errorf("Open of 3 bytes = %+v, %v; want an empty packet and ErrShort", p, err)
	}
	if b, err := c.Seal([]byte{1}, &heartbeat.Packet{State: heartbeat.StateSlave}); !errors.Is(err,
		heartbeat.ErrField) || len(b) != 1 {
		t.Errorf("without an instance: %x, %v", b, err)
	}
	for _, host := range []string{"", strings.Repeat("x", 41), "a b", "a\x00b"} {
		if _, err := NewCodec(host, 0); !errors.Is(err, heartbeat.ErrField) {
			t.Errorf("host %q: %v", host, err)
		}
	}
}

// TestPingInstance: ids of ours can be told from Java's, and ordered as text.
// PROTOCOL.md §11.2.
func TestPingInstance(t *testing.T) {
	for _, random := range [][16]byte{{}, [16]byte([]byte("0123456789abcdef")),
		[16]byte(bytes.Repeat([]byte{0xff}, 16))} {
		for _, configured := range []bool{false, true} {
			id := Instance(random, configured)
			ours, conf := IsInstance(id)
			if !ours || conf != configured || id.IsZero() || id.UUID()[14] != '8' {
				t.Errorf("%s: ours %v, configured %v", id.UUID(), ours, conf)
			}
			if [6]byte(id[:6]) != [6]byte(random[:6]) || [7]byte(id[9:]) != [7]byte(random[9:]) {
				t.Errorf("%x lost randomness: %s", random, id.UUID())
			}
		}
	}
	for _, r := range recordings(t) {
		ours, conf := IsInstance(r.ping.Instance)
		if v4 := r.ping.Instance.UUID()[14] == '4'; v4 && (ours || conf) {
			t.Errorf("%s is taken for ours", r.ping.Instance.UUID())
		}
	}
}

func FuzzPing(f *testing.F) {
	for _, r := range recordings(f) {
		f.Add(r.b)
		f.Add(r.b[1:])
	}
	for _, host := range []string{"[a]", "[a:b]", "::1", "a:"} {
		b, err := (&Ping{Host: host, Instance: heartbeat.InstanceID{1}, Type: Master}).AppendBinary(nil)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var p, q Ping
		if err := p.UnmarshalBinary(data); err != nil {
			if p != (Ping{}) {
				t.Errorf("after %v it holds %+v", err, p)
			}
			return
		}
		b, err := p.AppendBinary(nil)
		if err != nil || len(b) != len(data) {
			t.Fatalf("%+v cannot be written again: %v", p, err)
		}
		if err := q.UnmarshalBinary(b); err != nil || p != q {
			t.Errorf("%+v became %+v, %v", p, q, err)
		}
	})
}
