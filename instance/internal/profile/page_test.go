package profile

import (
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// storedPage has 3 runs of a step, of which one has failed and two have taken 1 ms, and 4 duplicates.
const storedPage = "ILHPROF1" + "\x07\x02\x01\x90\x1c" + "\x06orders\x06charge\x08producer" +
	"\x10\x03\x01\x04\xd0\x0f\xc0\x84\x3d\xe7\x07\xe7\x07\x00\xce\x01\x02"

func withChecksum(body []byte) []byte {
	return binary.BigEndian.AppendUint32(body[:len(body):len(body)], crc32.ChecksumIEEE(body))
}

func TestBytesOfAPage(t *testing.T) {
	var c counter
	c.Count(charge, time.Millisecond, false)
	c.Count(charge, time.Millisecond, false)
	c.Count(charge, 0, true)
	for range 4 {
		c.Skip(charge)
	}

	d := draft{header{ID: 7, Version: 1, Scale: hours, Start: 3600}, map[meter.Name]cell{}}
	for name, f := range c.take() {
		d.add(hours, time.Unix(3700, 0), name, f)
	}

	want := withChecksum([]byte(storedPage))
	if got := d.nextVersion().bytes; string(got) != string(want) {
		t.Errorf("the page is %q, want %q", got, want)
	}
	if p := parsePage(want); p == nil || p.header != d.header {
		t.Errorf("the page is read as %+v, want the header %+v", p, d.header)
	}
	if bins := len(newHistogram().Export().Counts); bins != binCount {
		t.Errorf("the library's histogram has %d bins, want %d", bins, binCount)
	}
}

func FuzzParsePage(f *testing.F) {
	f.Add([]byte(storedPage))
	f.Add([]byte(storedPage[:40]))
	f.Fuzz(func(t *testing.T, body []byte) {
		p := parsePage(withChecksum(body))
		if p == nil {
			return
		}

		var sum figures
		for name, c := range p.cells() {
			if _, _, isValid := sum.addCell(c); !isValid {
				t.Errorf("the page is accepted with an invalid cell for %+v", name)
			}
		}
		sum.percentiles()
	})
}
