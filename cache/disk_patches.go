package cache

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// A small patch can stand for a large value, so building each value would take far longer than reading the file. The
// loader therefore builds only those that the log in memory keeps, which are the last ones. Before them it collects the
// patches of each entry, and builds a value only once they have cost a fraction of its size.

const (
	pieceCost    = 24 // what one piece of a value costs, in bytes
	buildDivisor = 8  // a value is built once its patches have cost its size divided by this
)

// patchLoader is the part of a loadedFile that applies patches.
type patchLoader struct {
	// ahead reads the file a second time, to measure the patches. It is nil once that is done, or if each value has to
	// be built.
	ahead io.ReaderAt
	// bytesToCome is the size of the values that the remaining patches stand for, as far as they were measured.
	bytesToCome int64

	// skipped has the keys whose latest record is a patch without a base, each with the number of that record.
	skipped map[indexedKey]uint64

	unbuilt map[indexedKey]*unbuiltWrite
	pieces  oplog.Pieces // reused for the result of each patch
	value   []byte       // reused for each value that is built
}

// indexedKey is a key with the index of its cache.
type indexedKey struct {
	cache uint8
	key   string
}

// unbuiltWrite is the latest write of an entry in flight, whose table still has an earlier version.
type unbuiltWrite struct {
	record oplog.Record // without its value
	number uint64
	pieces oplog.Pieces // they share the memory of the earlier version
	cost   int          // the bytes and pieces of the patches since the earlier version
}

// skipsLog reports whether the log in memory is sure to drop the present record before the file ends.
func (f *loadedFile) skipsLog() bool { return f.patches.bytesToCome > f.log.Limit }

// applyBatch applies the next records of the log, which may be patches.
func (f *loadedFile) applyBatch(records []byte, count uint64) error {
	_, hasPatch := patchedSize(records)
	if !hasPatch && !f.skipsLog() && len(f.patches.skipped) == 0 {
		if f.keyHistories != nil {
			f.keyHistories.addRecords(f.replica, records, f.log.Last()+1)
		}
		return f.applyRecords(records, count)
	}

	if p := &f.patches; p.ahead != nil {
		p.bytesToCome = measurePatches(io.NewSectionReader(p.ahead, f.size, math.MaxInt64))
		p.ahead = nil
	}

	last := f.log.Last() + count
	for rec := (oplog.Record{}); len(records) > 0; {
		var err error
		if records, err = rec.Parse(records); err != nil {
			return err
		}
		if err := f.applyNext(&rec); err != nil {
			return err
		}
	}

	if count == 0 || f.log.Last() != last {
		return errMalformed
	}
	return nil
}

// applyNext applies the next record of the log, which may be a patch.
func (f *loadedFile) applyNext(rec *oplog.Record) error {
	n := f.log.Last() + 1
	if rec.IsPatch() {
		isBuilt, err := f.applyPatch(rec, n)
		if err != nil && !f.skipsDamage {
			return err
		}
		if err != nil { // The base was in a damaged frame, or was skipped itself.
			f.patches.skipped[indexedKey{rec.Cache, string(rec.Key)}] = n
		}
		if !isBuilt {
			f.log.Restart(n)
			return nil
		}
	} else if rec.Op < oplog.OpDiverged {
		key := indexedKey{rec.Cache, rec.KeyString()}
		f.buildUnbuilt(key)
		delete(f.patches.skipped, key)
	}

	if f.keyHistories != nil {
		f.keyHistories.addRecords(f.replica, rec.Append(nil), n)
	}
	if err := f.apply(rec, n); err != nil {
		return err
	}

	if f.skipsLog() {
		f.log.Restart(n)
	} else {
		f.log.Append(rec)
	}
	return nil
}

// applyPatch either replaces the patch in record n by its value, or keeps the record as an unbuilt write.
func (f *loadedFile) applyPatch(rec *oplog.Record, n uint64) (isBuilt bool, err error) {
	p := &f.patches
	cost := len(rec.Value)
	if f.skipsLog() { // The pieces may outlive the frame.
		rec.Value = bytes.Clone(rec.Value)
	}

	patch, err := rec.TakePatch()
	if err != nil {
		return false, err
	}

	key := indexedKey{rec.Cache, rec.KeyString()}
	base := f.baseOf(key)
	if base == nil || base.number != patch.Base {
		return false, errMalformed
	}
	if p.pieces, err = patch.Apply(p.pieces[:0], base.pieces); err != nil {
		return false, err
	}

	wasSkipping := f.skipsLog()
	p.bytesToCome -= int64(patch.Size)
	cost += base.cost + pieceCost*len(p.pieces)
	if f.skipsLog() && rec.Flags&oplog.FlagInFlight != 0 && cost < patch.Size/buildDivisor {
		f.keepUnbuilt(base, rec, n, cost)
		return false, nil
	}

	// The other entries come first, because they use the same buffer for their values.
	delete(p.unbuilt, key)
	if wasSkipping && !f.skipsLog() {
		f.buildAllUnbuilt()
	}

	p.value = p.pieces.Append(p.value[:0])
	rec.Value = p.value
	return true, nil
}

// baseOf returns the latest version of an entry in flight, or nil.
func (f *loadedFile) baseOf(key indexedKey) *unbuiltWrite {
	if w := f.patches.unbuilt[key]; w != nil {
		return w
	}
	if int(key.cache) >= len(f.tablesByIndex) {
		return nil
	}

	e := f.tablesByIndex[key.cache].peek(key.key)
	if e == nil || !e.inFlight {
		return nil
	}
	return &unbuiltWrite{record: e.putRecord(key.cache), number: e.recordNumber, pieces: oplog.Pieces{e.value()}}
}

// keepUnbuilt replaces the version w by record n, whose value is the result of the last patch.
func (f *loadedFile) keepUnbuilt(w *unbuiltWrite, rec *oplog.Record, n uint64, cost int) {
	p := &f.patches
	key := w.record.Key // The key of rec is valid only until the next frame.
	w.record = *rec
	w.record.Key = key
	w.number = n
	w.pieces = append(w.pieces[:0], p.pieces...)
	w.cost = cost

	if p.unbuilt == nil {
		p.unbuilt = map[indexedKey]*unbuiltWrite{}
	}
	p.unbuilt[indexedKey{rec.Cache, w.record.KeyString()}] = w
}

// buildUnbuilt brings an entry up to date with the patches that the loader has collected for it, if there are any. It
// joins their pieces into the entry's latest value, and writes that value to the table.
func (f *loadedFile) buildUnbuilt(key indexedKey) {
	p := &f.patches
	w := p.unbuilt[key]
	if w == nil {
		return
	}

	delete(p.unbuilt, key)
	p.value = w.pieces.Append(p.value[:0])
	w.record.Value = p.value
	f.applyWrite(f.tablesByIndex[key.cache], &w.record, w.number)
}

// buildAllUnbuilt stores all unbuilt writes in their tables.
func (f *loadedFile) buildAllUnbuilt() {
	for key := range f.patches.unbuilt {
		f.buildUnbuilt(key)
	}
}

// skippedPatchesError returns an error that names the entries whose latest version is a skipped patch after record n.
// It returns nil if there are none.
func (f *loadedFile) skippedPatchesError(n uint64) error {
	var names []string
	for key, number := range f.patches.skipped {
		name := strconv.Quote(key.key)
		if int(key.cache) < len(f.tablesByIndex) { // The damage may include the declaration of the cache.
			name += " (cache " + f.tablesByIndex[key.cache].spec.Name + ")"
		}
		if number > n {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	slices.Sort(names)
	return fmt.Errorf("the file is damaged, and has lost the latest version of %s", strings.Join(names, ", "))
}

// patchedSize returns the size of the values that the patches among the records stand for.
func patchedSize(records []byte) (size int64, hasPatch bool) {
	for rec := (oplog.Record{}); len(records) > 0; {
		var err error
		if records, err = rec.Parse(records); err == nil && rec.IsPatch() {
			patch, _ := rec.TakePatch() // A malformed patch has no size, and fails when it is applied.
			size += int64(patch.Size)
			hasPatch = true
		}
	}
	return size, hasPatch
}

// measurePatches returns the size of the values that the patches stand for, up to the first unreadable frame.
func measurePatches(frames io.Reader) (total int64) {
	for in := frame.NewReader(frames, oplog.MaxFrame); ; {
		kind, body, err := in.Next()
		if err != nil {
			return total
		}

		if kind == frame.Live {
			_, records, _ := oplog.ParseBatchHeader(body)
			size, _ := patchedSize(records)
			total += size
		}
	}
}
