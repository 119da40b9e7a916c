package oplog

import (
	"encoding/binary"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

// A patch is the delta of the cache's file: a put or an update with flagDelta, whose value refers to the previous
// version of its entry. That version, the base, is always in flight, so no reader of the file has evicted it. Neither
// the writer nor the reader keeps values of its own, which the deltas of a stream need (PROTOCOL.md §10.8).
//
// The value of a patch consists of these fields. Numbers are uvarints.
//
//	the number of the base's record
//	the size of the new value
//	up to maxRuns times: a length, as many new bytes, and the offset and the length of a run in the base
//	the remaining new bytes, after their length

// maxRuns is the maximum number of runs in a patch. findRuns stays below it, because its anchors grow.
const maxRuns = 128

// IsPatch reports whether the value of a record from a file is a patch.
func (r *Record) IsPatch() bool { return r.Flags&flagDelta != 0 && r.isWrite() }

// AppendPatched appends encoded records to b, and replaces the values that have runs by patches. first is the number of
// the first record, and runs comes from [RunQueue.Between].
func AppendPatched(b, records []byte, first uint64, runs []Run) []byte {
	var r Record
	for n := first; len(runs) > 0; n++ {
		records, _ = r.Parse(records) // cannot fail, because the log has only valid records

		count := 0
		for count < len(runs) && runs[count].record == n {
			count++
		}

		if count == 0 {
			b = r.Append(b)
		} else {
			b = appendPatch(b, r, runs[:count])
		}
		runs = runs[count:]
	}
	return append(b, records...)
}

// appendPatch appends the record r as a patch that leaves out the runs.
func appendPatch(b []byte, r Record, runs []Run) []byte {
	value := r.Value
	r.Value = nil
	r.Flags |= flagDelta

	header := len(b)
	b = r.Append(b)
	patch := len(b)
	b = binary.AppendUvarint(b, runs[0].base)
	b = binary.AppendUvarint(b, uint64(len(value)))

	done := uint32(0)
	for _, run := range runs {
		b = append(binary.AppendUvarint(b, uint64(run.at-done)), value[done:run.at]...)
		b = binary.AppendUvarint(b, uint64(run.from))
		b = binary.AppendUvarint(b, uint64(run.length))
		done = run.at + run.length
	}
	b = append(binary.AppendUvarint(b, uint64(len(value[done:]))), value[done:]...)

	binary.BigEndian.PutUint32(b[header+valueLengthOffset:], uint32(len(b)-patch))
	return b
}

// Patch is the parsed beginning of a patch.
type Patch struct {
	Base  uint64 // number of the record that has written the base
	Size  int    // size of the new value
	parts []byte // the new bytes and the runs
}

// TakePatch parses the value of a record for which IsPatch is true, and removes that value and its flag from r. The
// patch shares the value's memory.
func (r *Record) TakePatch() (Patch, error) {
	in := patchReader{rest: r.Value}
	base := in.number()
	size := in.number()

	r.Flags &^= flagDelta
	r.Value = nil
	if in.failed || size > MaxValue || len(r.Key) > maxKey {
		return Patch{}, frame.ErrMalformed
	}
	return Patch{Base: base, Size: int(size), parts: in.rest}, nil
}

// Pieces is a value as a list of its parts, none of which is empty. Applying a patch to it copies no bytes.
type Pieces [][]byte

// Apply appends the pieces of the new value to into. They share their memory with base and with the patch.
func (p Patch) Apply(into, base Pieces) (Pieces, error) {
	in := patchReader{rest: p.parts}
	missing := uint64(p.Size)
	for range maxRuns + 1 {
		added := in.bytes()
		if in.failed || uint64(len(added)) > missing {
			break
		}
		if len(added) > 0 {
			into = append(into, added)
			missing -= uint64(len(added))
		}
		if len(in.rest) == 0 && missing == 0 {
			return into, nil
		}

		from := in.number()
		length := in.number()
		var inBase bool
		into, inBase = base.appendRange(into, from, length)
		if !inBase || length > missing {
			break
		}
		missing -= length
	}
	return nil, frame.ErrMalformed
}

// appendRange appends the pieces of a part of the value to into, and reports whether the value has that part.
func (p Pieces) appendRange(into Pieces, from, length uint64) (Pieces, bool) {
	for i := 0; i < len(p) && length > 0; i++ {
		size := uint64(len(p[i]))
		if from >= size {
			from -= size
			continue
		}

		taken := min(length, size-from)
		into = append(into, p[i][from:from+taken])
		length -= taken
		from = 0
	}
	return into, length == 0
}

// Append appends the value to b.
func (p Pieces) Append(b []byte) []byte {
	for _, piece := range p {
		b = append(b, piece...)
	}
	return b
}

// patchReader reads the fields of a patch. After an error it returns zeros.
type patchReader struct {
	rest   []byte
	failed bool
}

func (r *patchReader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		*r = patchReader{failed: true}
		return 0
	}

	r.rest = r.rest[size:]
	return n
}

// bytes reads a length, and as many bytes.
func (r *patchReader) bytes() (b []byte) {
	n := r.number()
	if n > uint64(len(r.rest)) {
		*r = patchReader{failed: true}
		return nil
	}

	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}
