package profile

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// scale says how long the interval of a page is.
type scale uint8

const (
	minutes scale = iota
	hours
)

// scales has the length of a page's interval, for how long such pages are kept, and the memory that they may take.
var scales = [...]struct {
	width, kept time.Duration
	room        int
}{
	minutes: {time.Minute, 3 * time.Hour, 7 << 20},
	hours:   {time.Hour, 7 * 24 * time.Hour, 9 << 20},
}

// header describes one version of a page.
type header struct {
	// ID is random. Only the process that has chosen it writes further versions.
	ID      uint64 `json:"id"`
	Version uint64 `json:"version"`
	Scale   scale  `json:"scale"`
	// Start is the beginning of the interval in seconds since 1970, by the clock of the writer.
	Start int64 `json:"start"`
}

func (h header) start() time.Time { return time.Unix(h.Start, 0) }

// page has what one process has counted in one minute or hour. It never changes. These are its bytes, where a number is
// a uvarint, and a text is its length and its bytes:
//
//	"ILHPROF1"
//	id, version, scale (0 a minute, 1 an hour), start: numbers
//	for each row:
//	  workflow   text; empty if it is that of the row before
//	  step, kind, cell: texts
//	CRC-32 of all that: 4 bytes, big endian
type page struct {
	header
	bytes []byte
	// rows is the part of the bytes that has the rows.
	rows []byte
	// idBytes is how many of the bytes the ids of messages take.
	idBytes int
}

const pageMagic = "ILHPROF1"

// maxIDBytes limits the ids in a page, which has to fit into one answer and one small file.
const maxIDBytes = 128 << 10

// parsePage returns the page in b, or nil if b is none.
func parsePage(b []byte) *page {
	end := len(b) - crc32.Size
	if end < len(pageMagic) || !bytes.HasPrefix(b, []byte(pageMagic)) {
		return nil
	}
	if crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return nil
	}

	p := &page{bytes: bytes.Clone(b)} // b may be part of a larger buffer.
	r := reader{rest: p.bytes[len(pageMagic):end]}
	p.ID = r.number()
	p.Version = r.number()
	kind := r.number()
	start := r.number()
	if kind >= uint64(len(scales)) || start > 1<<40 {
		return nil
	}
	p.Scale = scale(kind)
	p.Start = int64(start)
	p.rows = r.rest

	var scratch figures
	for len(r.rest) > 0 {
		for range 3 { // Three texts precede the cell of each row.
			r.text()
		}
		t, _, isValid := scratch.addCell(r.text())
		if !isValid {
			return nil
		}
		p.idBytes += len(appendID(nil, t.slowestID))
	}
	if r.isDamaged {
		return nil
	}
	return p
}

// cells yields the rows of the page.
func (p *page) cells() iter.Seq2[meter.Name, cell] {
	return func(yield func(meter.Name, cell) bool) {
		var name meter.Name
		for r := (reader{rest: p.rows}); len(r.rest) > 0; {
			if workflow := r.text(); len(workflow) > 0 {
				name.Workflow = string(workflow)
			}
			name.Step = string(r.text())
			name.Kind = string(r.text())
			if !yield(name, r.text()) {
				return
			}
		}
	}
}

// draft is a page that this process is still counting into.
type draft struct {
	header
	cells map[meter.Name]cell
	// usedAt says when each cell has last changed.
	usedAt map[meter.Name]time.Time
}

// add adds figures for the time at. If that lies in another interval, the draft becomes a new page. So a clock that
// is set back overwrites nothing.
func (d *draft) add(s scale, at time.Time, name meter.Name, f *figures) {
	if start := at.Truncate(scales[s].width).Unix(); d.cells == nil || d.Start != start {
		*d = draft{header{ID: rand.Uint64(), Scale: s, Start: start}, map[meter.Name]cell{}, map[meter.Name]time.Time{}}
	}

	sum := *f
	if earlier := d.cells[name]; earlier != nil {
		sum.addCell(earlier)
	}
	d.cells[name] = sum.encode()
	d.usedAt[name] = at
}

// limitRows sums the names that have been idle longest under [otherName], if there are too many.
func (d *draft) limitRows() {
	names := sortedNames(d.cells)
	slices.SortStableFunc(names, func(a, b meter.Name) int { return d.usedAt[b].Compare(d.usedAt[a]) })

	var limited rows[[]cell]
	for _, name := range names {
		row := limited.of(name)
		*row = append(*row, d.cells[name])
	}

	clear(d.cells)
	for name, row := range limited.byName {
		if len(*row) > 0 {
			d.cells[name] = sumOf(*row)
		}
	}
	maps.DeleteFunc(d.usedAt, func(name meter.Name, _ time.Time) bool { return d.cells[name] == nil })
}

// sumOf returns the sum of valid cells.
func sumOf(cells []cell) cell {
	if len(cells) == 1 {
		return cells[0]
	}

	var sum figures
	for _, c := range cells {
		sum.addCell(c)
	}
	return sum.encode()
}

// nextVersion returns the present content as a page.
func (d *draft) nextVersion() *page {
	d.Version++
	d.limitRows()

	p := newPage(d.header, d.cells)
	if p.idBytes > maxIDBytes {
		return p.withoutIDs()
	}
	return p
}

// withoutIDs returns a page with the same version and figures that names no message.
func (p *page) withoutIDs() *page {
	cells := map[meter.Name]cell{}
	for name, c := range p.cells() {
		var f figures
		f.addCell(c)
		f.slowestID = ""
		cells[name] = f.encode()
	}
	return newPage(p.header, cells)
}

// newPage returns the page with these valid cells.
func newPage(h header, cells map[meter.Name]cell) *page {
	b := []byte(pageMagic)
	for _, n := range []uint64{h.ID, h.Version, uint64(h.Scale), uint64(h.Start)} {
		b = binary.AppendUvarint(b, n)
	}

	var previous string
	for _, name := range sortedNames(cells) {
		workflow := name.Workflow
		if workflow == previous {
			workflow = ""
		}
		previous = name.Workflow

		for _, text := range []string{workflow, name.Step, name.Kind, string(cells[name])} {
			b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
		}
	}

	return parsePage(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}
