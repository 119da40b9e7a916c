package heartbeat

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

var someCopy = Copy{
	Flags: CopyCommits | CopyIntact | CopyNone,
	Sole:  announce.Machine{Node: [4]byte{0xa1, 0xa2, 0xa3, 0xa4}, Mark: 0x0102},
}

// copySection is someCopy on the wire.
const copySection = "\x01\x07" + "\x0b" + "\xa1\xa2\xa3\xa4" + "\x01\x02"

func TestSectionBytes(t *testing.T) {
	head := string(fullPacket().append(nil))
	p := fullPacket()
	p.Traits = announce.TraitSections
	if got := string(p.append(nil)); got != head+"\x80" {
		t.Errorf("without a copy the packet ends with % x", got[len(head):])
	}
	p.Copy = someCopy
	if got := string(p.append(nil)); got != head+"\x80"+copySection {
		t.Errorf("the packet ends with % x", got[len(head):])
	}
	flags := []CopyFlags{CopyCommits, CopyIntact, CopyDurable, CopyNone,
		CopyBorrow, CopyReturn}
	if !slices.Equal(flags, []CopyFlags{1, 2, 4, 8, 16, 32}) {
		t.Errorf("the flags are %v", flags)
	}
}

func TestSenioritySection(t *testing.T) {
	const section = "\x02\x0d" + "\x01" + "\x00\x00\x00\x00\x00\x00\x01\x07" + "\x00\x00\x00\x03"
	p := fullPacket()
	head := string(p.append(nil))
	p.Traits, p.Copy = announce.TraitSections, someCopy
	p.Seniority = announce.Seniority{Sent: true, Served: true, Since: announce.Version{Epoch: 0x107, N: 3}}
	if got := string(p.append(nil)); got != head+"\x80"+copySection+section {
		t.Errorf("the packet ends with % x", got[len(head):])
	}
	c := codec(t, "orders", 3, key1)
	var got Packet
	if err := c.Open(envelope(c, p.append(nil)), &got); err != nil || got.Seniority != p.Seniority {
		t.Errorf("got %+v, %v", got.Seniority, err)
	}
	tooShort := []byte(head + "\x80\x02\x0c" + section[2:14])
	if err := c.Open(envelope(c, tooShort), &got); err != nil || got.Seniority != (announce.Seniority{}) {
		t.Errorf("from a section that is too short: %+v, %v", got.Seniority, err)
	}
}

func TestServiceSection(t *testing.T) {
	p := fullPacket()
	head := string(p.append(nil))
	p.Traits = announce.TraitSections
	p.Service = announce.ServiceCommand | announce.ServiceCrashes | announce.ServiceOf(1, 40, 0xabcd)
	const section = "\x80\x03\x04\x13\x1f\xab\xcd"
	if got := string(p.append(nil)); got != head+section {
		t.Errorf("the packet ends with % x", got[len(head):])
	}
	c := codec(t, "orders", 3, key1)
	var got Packet
	for tail, want := range map[string]announce.Service{section: p.Service, "\x80\x03\x00": 0, "": 0} {
		got.Service = announce.ServiceCommand // left by the packet before
		if err := c.Open(envelope(c, []byte(head+tail)), &got); err != nil || got.Service != want {
			t.Errorf("from % x: %b, %v", tail, got.Service, err)
		}
	}
}

func TestProgressAndFormerSections(t *testing.T) {
	const progress = "\x04\x18" + "\x00\x00\x00\x00\x00\x00\x01\x07" + "\x00\x00\x00\x00\x00\x00\x00\x09" + "abcdefgh"
	p := fullPacket()
	head := string(p.append(nil))
	p.Traits, p.Former = announce.TraitSections, [4]byte([]byte("wxyz"))
	p.Progress = Progress{
		Sent:    true,
		Reached: LogPos{Epoch: 0x107, N: 9},
		Stale:   [2][4]byte{[4]byte([]byte("abcd")), [4]byte([]byte("efgh"))},
	}
	if got := string(p.append(nil)); got != head+"\x80"+progress+"\x05\x04wxyz" {
		t.Errorf("the packet ends with % x", got[len(head):])
	}
	c := codec(t, "orders", 3, key1)
	var got Packet
	if err := c.Open(envelope(c, p.append(nil)), &got); err != nil || !equal(&got, p) {
		t.Errorf("got %+v, %v", got, err)
	}
	tooShort := []byte(head + "\x80\x04\x17" + progress[2:25] + "\x05\x03wxy")
	err := c.Open(envelope(c, tooShort), &got)
	if err != nil || got.Progress.Sent || got.Former != [4]byte{} {
		t.Errorf("from sections that are too short: %+v, %v", got, err)
	}
}

func TestSectionsOfLaterReleases(t *testing.T) {
	const unknown = "\x63\x03\x01\x07\xff"
	for name, c := range map[string]struct {
		tail string // from the traits on
		want Copy
	}{
		"copy":                     {"\x80" + copySection, someCopy},
		"none":                     {"\x80", Copy{}},
		"without the trait":        {"\x01" + copySection, Copy{}},
		"unknown before":           {"\x80" + unknown + copySection, someCopy},
		"unknown after":            {"\x80" + copySection + unknown, someCopy},
		"empty before":             {"\x80\x00\x00" + copySection, someCopy},
		"copy within an unknown":   {"\x80\x63\x09" + copySection, Copy{}},
		"longer body":              {"\x80\x01\x09" + copySection[2:] + "\x01\x07", someCopy},
		"shorter body":             {"\x80\x01\x06" + copySection[2:8], Copy{}},
		"shorter body before":      {"\x80\x01\x01\xff" + copySection, someCopy},
		"cut short":                {"\x80" + copySection[:8], Copy{}},
		"only a kind after":        {"\x80" + copySection + "\x01", someCopy},
		"incomplete after":         {"\x80" + copySection + "\x01\xff\x00", someCopy},
		"copy within a cut one":    {"\x80\x63\xff" + copySection, Copy{}},
		"after the other trailers": {"\xe0\x00\x00\x00" + copySection, someCopy},
	} {
		t.Run(name, func(t *testing.T) {
			cd := codec(t, "orders", 3, key1)
			got := Packet{Copy: Copy{Flags: CopyBorrow}} // left by the packet before
			if err := cd.Open(envelope(cd, append(fullPacket().append(nil), c.tail...)), &got); err != nil {
				t.Fatal(err)
			}
			want := fullPacket()
			want.Traits = announce.Traits(c.tail[0])
			want.Copy = c.want
			if !equal(&got, want) {
				t.Errorf("got %+v with traits %b, want %+v", got.Copy, got.Traits, c.want)
			}
		})
	}
}

// PROTOCOL.md §1.5 says how much room the longest packet leaves for sections.
func TestLongestPacket(t *testing.T) {
	const room = 63
	c := codec(t, "default", 0, key1)
	p := fullPacket()
	p.Name = strings.Repeat("x", MaxName)
	p.Heard = make([]Heard, 32)
	p.Traits = announce.TraitVoters | announce.TraitReasons | announce.TraitCause |
		announce.TraitSections
	p.Voters = announce.Voters{Epoch: MaxEpoch, Quorum: 8}
	for i := range byte(announce.MaxSeats) {
		p.Voters.Add(announce.Seat{Node: [4]byte{i, 1}, Mark: 9, Votes: 1})
	}
	p.Copy = someCopy
	b, err := c.Seal(nil, p)
	if left := MaxSize - len(b) + len(copySection); err != nil || left != room {
		t.Errorf("%d bytes are left, want %d; %v", left, room, err)
	}
	p.Seniority.Sent, p.Progress.Sent, p.Former = true, true, [4]byte{1}
	p.Service = announce.ServiceCommand
	if b, err = c.Seal(nil, p); err != nil {
		t.Fatalf("with all sections: %v", err)
	}
	var got Packet
	if err := c.Open(b, &got); err != nil || !equal(&got, p) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestMembersSection(t *testing.T) {
	c, p := codec(t, "default", 0, key1), fullPacket()
	p.Traits, p.Members = announce.TraitSections, 0x01020304
	if b := p.append(nil); !strings.HasSuffix(string(b), "\x06\x04\x01\x02\x03\x04") {
		t.Errorf("the packet ends with %x", b[len(b)-6:])
	}
	var got Packet
	if b, err := c.Seal(nil, p); err != nil || c.Open(b, &got) != nil || got.Members != p.Members {
		t.Errorf("got %x, %v", got.Members, err)
	}
}

func TestLevelsSection(t *testing.T) {
	c, p := codec(t, "default", 0, key1), fullPacket()
	p.Traits = announce.TraitSections
	p.Levels = release.Levels{Level: 14, Oldest: 13}
	if b := p.append(nil); !strings.HasSuffix(string(b), "\x07\x02\x0e\x0d") {
		t.Errorf("the packet ends with %x, want 07020e0d", b[len(b)-4:])
	}

	var got Packet
	if b, err := c.Seal(nil, p); err != nil || c.Open(b, &got) != nil || got.Levels != p.Levels {
		t.Errorf("levels = %+v, %v; want %+v", got.Levels, err, p.Levels)
	}
}

func TestProgramSection(t *testing.T) {
	c, p := codec(t, "default", 0), fullPacket()
	p.Traits = announce.TraitSections
	p.Program = 0x01020304
	if b := p.append(nil); !strings.HasSuffix(string(b), "\x08\x04\x01\x02\x03\x04") {
		t.Errorf("the packet ends with %x, want 080401020304", b[len(b)-6:])
	}

	var got Packet
	if b, err := c.Seal(nil, p); err != nil || c.Open(b, &got) != nil || got.Program != p.Program {
		t.Errorf("program = %x, %v; want %x", got.Program, err, p.Program)
	}
}

func TestWorkSection(t *testing.T) {
	c, p := codec(t, "default", 0), fullPacket()
	p.Traits = announce.TraitSections
	p.LastWork = LogPos{Epoch: 7, N: 0x0102}
	const want = "\x09\x10" + "\x00\x00\x00\x00\x00\x00\x00\x07" + "\x00\x00\x00\x00\x00\x00\x01\x02"
	if b := p.append(nil); !strings.HasSuffix(string(b), want) {
		t.Errorf("the packet ends with %x, want %x", b[len(b)-len(want):], want)
	}

	var got Packet
	if b, err := c.Seal(nil, p); err != nil || c.Open(b, &got) != nil || got.LastWork != p.LastWork {
		t.Errorf("last work = %v, %v; want %v", got.LastWork, err, p.LastWork)
	}
}
