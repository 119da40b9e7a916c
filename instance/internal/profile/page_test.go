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
	c.Count(succeeded(charge, time.Millisecond))
	c.Count(succeeded(charge, time.Millisecond))
	c.Count(failed(charge, 0))
	for range 4 {
		c.Skip(charge)
	}

	d := draft{header{ID: 7, Version: 1, Scale: hours, Start: 3600}, map[meter.Name]cell{}, map[meter.Name]time.Time{}}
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

func TestBytesOfTheRowsWithoutAStep(t *testing.T) {
	var c counter
	c.Count(meter.Run{Name: orders, ID: "7", Took: 3, NoStep: 1, Waited: 2})

	d := draft{header{ID: 7, Version: 1, Scale: hours, Start: 3600}, map[meter.Name]cell{}, map[meter.Name]time.Time{}}
	for name, f := range c.take() {
		d.add(hours, time.Unix(3700, 0), name, f)
	}

	const id = "\x00\x91\x06\x007"
	want := withChecksum([]byte("ILHPROF1" + "\x07\x02\x01\x90\x1c" +
		"\x06orders\x00\x08workflow" + "\x0d\x01\x00\x00\x00\x03\x01\x01\x01" + id +
		"\x00\x09(no step)\x07no-step" + "\x0d\x01\x00\x00\x00\x01\x01\x01\x01" + id +
		"\x00\x12(sleeps and waits)\x07waiting" + "\x0d\x01\x00\x00\x00\x02\x01\x01\x01" + id))
	if got := d.nextVersion().bytes; string(got) != string(want) {
		t.Errorf("the page is %q, want %q", got, want)
	}
	if parsePage(want) == nil {
		t.Error("the page is rejected")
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

// 0.15.0 reads each 0 and the number after it as empty bins, and accepts any number of those at the end of a cell.
func TestIDHasTheFormOfEmptyBins(t *testing.T) {
	f := figures{totals: totals{runs: 1, max: 1, slowestID: "order-123\x00"}}
	f.bins[0] = 1

	const want = "\x01\x00\x00\x00\x01\x01\x01" + "\x01" +
		"\x00\x9a\x06" + "\x00\xef\xe4\x91\xab\xa6\xae\xcb\x98\x32" + "\x00\x33"
	if got := f.encode(); string(got) != want {
		t.Errorf("the cell is %q, want %q", got, want)
	}

	var read figures
	if _, _, isValid := read.addCell(cell(want)); !isValid || read != f {
		t.Errorf("the cell is read as %+v, want %+v", read.totals, f.totals)
	}
}
