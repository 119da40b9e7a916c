package profile

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"time"

	hdr "github.com/HdrHistogram/hdrhistogram-go"
)

// These constants define the histograms. They are part of the stored format, which has the counts by their index.
const (
	// resolution is the width of the first bins, and longest is the greatest duration, which is about two years.
	resolution, longest time.Duration = 1 << 4, 1<<56 - 1
	// digits makes 16 bins between a duration and its double. The middle of a bin is then within 3.2 % of its values.
	digits = 1
	// binCount follows from the three values above.
	binCount = 49 * 16
)

func newHistogram() *hdr.Histogram { return hdr.New(int64(resolution), int64(longest), digits) }

// totals are the figures that need no histogram.
type totals struct {
	runs, failures, duplicates uint64
	// interrupted is how many of the failures were interruptions.
	interrupted uint64
	// time is the sum of the durations in nanoseconds. Many runs that sleep for days would overflow a Duration.
	time float64
	max  time.Duration
	// slowestID names the message that has taken max. It is empty if that is unknown.
	slowestID string
}

func (t *totals) add(more totals) {
	t.runs += more.runs
	t.failures += more.failures
	t.interrupted += more.interrupted
	t.duplicates += more.duplicates
	t.time += more.time
	if more.max > t.max {
		t.max = more.max
		t.slowestID = more.slowestID
	}
}

// figures describes the runs of one row during some time.
type figures struct {
	totals
	// bins has the counts of a histogram of the durations.
	bins [binCount]int64
}

// percentiles has a median and a 99th percentile in microseconds. Both are 0 if no run was timed.
type percentiles struct{ p50, p99 int64 }

func (f *figures) percentiles() percentiles {
	if f.max == 0 {
		return percentiles{}
	}

	var count int64
	for _, n := range &f.bins {
		count += n
	}

	at := func(percent int64) int64 {
		rank := (count*percent + 99) / 100 // Rounding to the nearest run would miss the slowest one of 60.
		bin := 0
		for seen := f.bins[0]; seen < rank; seen += f.bins[bin] {
			bin++
		}
		return micros(min(middleOfBin(bin), f.max))
	}
	return percentiles{at(50), at(99)}
}

// middleOfBin returns the duration that stands for the values of a bin. The first 32 bins have the width resolution,
// and the width then doubles after each 16 bins.
func middleOfBin(bin int) time.Duration {
	doublings := max(0, bin/16-1)
	width := resolution << doublings
	start := time.Duration(bin-16*doublings) * width
	return start + width/2 - 1
}

// micros rounds a duration to microseconds, but not to 0.
func micros(d time.Duration) int64 { return max(1, d.Round(time.Microsecond).Microseconds()) }

// A cell is the encoding of figures. Each field is a uvarint:
//
//	runs, failures, duplicates
//	the sum of the durations in µs, the longest in ns
//	P50 and P99 in µs, so that a series needs no histograms
//	the count of each bin up to the last that has one; a 0 is followed by the number of empty bins that it stands for
//	if any run was interrupted: their number in decimal digits, as a tail
//	after that tail, or if it is known: the id of the slowest message, as a tail
//
// A tail is 0 and binCount plus its length, and then for each 8 of its bytes 0 and those as a number, little endian. It
// has the form of empty bins after the last one, so that earlier releases accept the cell, and pass it on.
type cell []byte

func (f *figures) encode() (c cell) {
	p := f.percentiles()
	sum := uint64(math.Round(f.time / float64(time.Microsecond)))
	for _, n := range []uint64{f.runs, f.failures, f.duplicates, sum, uint64(f.max), uint64(p.p50), uint64(p.p99)} {
		c = binary.AppendUvarint(c, n)
	}

	var empty uint64
	for _, count := range &f.bins {
		if count == 0 {
			empty++
			continue
		}
		if empty > 0 {
			c = binary.AppendUvarint(append(c, 0), empty)
			empty = 0
		}
		c = binary.AppendUvarint(c, uint64(count))
	}

	if f.interrupted > 0 {
		return appendTail(appendTail(c, strconv.FormatUint(f.interrupted, 10)), f.slowestID)
	}
	return appendID(c, f.slowestID)
}

// appendID appends the id of the slowest message to a cell, if it is known.
func appendID(c cell, id string) cell {
	if id == "" {
		return c
	}
	return appendTail(c, id)
}

func appendTail(c cell, text string) cell {
	c = binary.AppendUvarint(append(c, 0), binCount+uint64(len(text)))
	for part := range slices.Chunk([]byte(text), 8) {
		var padded [8]byte
		copy(padded[:], part)
		c = binary.AppendUvarint(append(c, 0), binary.LittleEndian.Uint64(padded[:]))
	}
	return c
}

// maxCount limits the count of a bin in a cell, so that no sum of them overflows.
const maxCount = 1 << 40

// addCell adds the figures in a cell. It returns their totals and percentiles, and whether the cell is valid.
func (f *figures) addCell(c cell) (t totals, p percentiles, isValid bool) {
	r := reader{rest: c}
	t.runs = r.number()
	t.failures = r.number()
	t.duplicates = r.number()
	t.time = float64(r.number()) * float64(time.Microsecond)
	t.max = time.Duration(min(r.number(), uint64(longest)))
	p.p50 = int64(r.number())
	p.p99 = int64(r.number())

	for bin := uint64(0); len(r.rest) > 0; {
		switch count := r.number(); {
		case count == 0:
			if empty := r.number(); empty < binCount {
				bin += empty
			} else {
				t.interrupted, _ = strconv.ParseUint(cmp.Or(t.slowestID, "0"), 10, 64) // A damaged number counts as 0.
				t.slowestID = r.id(empty - binCount)
			}
		case bin >= binCount || count > maxCount:
			return t, p, false
		default:
			f.bins[bin] += int64(count)
			bin++
		}
	}

	f.add(t)
	return t, p, !r.isDamaged
}

// reader reads the fields of a page or a cell. After an error it returns zeros.
type reader struct {
	rest      []byte
	isDamaged bool
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		*r = reader{isDamaged: true}
		return 0
	}

	r.rest = r.rest[size:]
	return n
}

// id reads a tail of a cell.
func (r *reader) id(length uint64) string {
	var id []byte
	for uint64(len(id)) < length && !r.isDamaged {
		r.number() // A 0 precedes each part.
		id = binary.LittleEndian.AppendUint64(id, r.number())
	}
	return string(id[:min(length, uint64(len(id)))])
}

// text reads a length, and then as many bytes.
func (r *reader) text() (text []byte) {
	n := r.number()
	if n > uint64(len(r.rest)) {
		*r = reader{isDamaged: true}
		return nil
	}

	text, r.rest = r.rest[:n], r.rest[n:]
	return text
}
