package gossip

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

var testTag = [8]byte{1, 2, 3, 4, 5, 6, 7, 8}

func metaBytes() []byte {
	const fields = "01 0102030405060708 01 0000000000000102 aa000000000000000000000000000000 1f90 03 626f62"
	b, _ := hex.DecodeString(strings.ReplaceAll(fields, " ", ""))
	return b
}

func TestMetaBytes(t *testing.T) {
	term := Term{0x102, ID{0xaa}}
	m := metaHead{Version: 1, Tag: testTag, Flags: flagMaster, Term: term, Port: 8080, NameSize: 3}
	b := metaBytes()
	if got := appendMeta(nil, m, "bob"); string(got) != string(b) {
		t.Errorf("written %x, want %x", got, b)
	}
	with := func(i int, v byte) []byte {
		c := append([]byte(nil), b...)
		c[i] = v
		return c
	}
	for _, tt := range []struct {
		name string
		b    []byte
		err  error
	}{
		{"sound", b, nil},
		{"more at the end", append(append([]byte(nil), b...), 9, 9), nil},
		{"empty", nil, frame.ErrMalformed},
		{"cut", b[:36], frame.ErrMalformed},
		{"name cut", b[:len(b)-1], frame.ErrMalformed},
		{"name too long", append(with(36, 64), strings.Repeat("x", 64)...), frame.ErrMalformed},
		{"name with a line break", with(37, '\n'), frame.ErrMalformed},
		{"name not UTF-8", with(37, 0xff), frame.ErrMalformed},
		{"other version", with(0, 2), errVersion},
		{"other cluster", with(8, 9), errCluster},
	} {
		got, name, err := parseMeta(tt.b, testTag)
		if !errors.Is(err, tt.err) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.err)
		}
		if err == nil && (got != m || name != "bob") {
			t.Errorf("%s: parsed %+v with the name %q, want %+v and bob", tt.name, got, name, m)
		}
	}
	if got := appendMeta(nil, m, strings.Repeat("x", 300)); len(got) != metaHeadSize+maxNameSize {
		t.Errorf("%d bytes with a long name", len(got))
	}
}

func FuzzMeta(f *testing.F) {
	f.Add(metaBytes())
	f.Add(metaBytes()[:36])
	f.Fuzz(func(t *testing.T, b []byte) {
		m, name, err := parseMeta(b, testTag)
		if err != nil {
			return
		}
		again, text, err := parseMeta(appendMeta(nil, m, name), testTag)
		if err != nil || again != m || text != name {
			t.Errorf("%+v comes back as %+v, %v", m, again, err)
		}
	})
}

func nodeName(id ID) string { return hex.EncodeToString(id[:]) }

func TestNodeName(t *testing.T) {
	id := ID{1, 0xab}
	for _, tt := range []struct {
		name string
		ok   bool
	}{
		{nodeName(id), true},
		{strings.ToUpper(nodeName(id)), false},
		{nodeName(id)[1:], false},
		{nodeName(ID{}), false},
		{strings.Repeat("x", 32), false},
		{"", false},
	} {
		if got, ok := parseInstance(tt.name); ok != tt.ok || ok && got != id {
			t.Errorf("parseInstance(%q) = %v, %v, want %v, and the id %v if valid", tt.name, got, ok, tt.ok, id)
		}
	}
}
