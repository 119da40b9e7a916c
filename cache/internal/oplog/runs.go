package oplog

import (
	"bytes"
	"sort"
)

// Run is a part of a record's value that the previous version of its entry, the base, has too.
type Run struct {
	record, base uint64 // numbers of the two records
	at, from     uint32 // offsets in the value and in the base
	length       uint32
}

// RunQueue has the runs of the records that are not in the file yet, in the order of the log. They are found when an
// entry is overwritten, because its previous value is gone afterwards. A record without runs is written whole, so the
// queue may omit any record. It does no locking of its own.
type RunQueue struct {
	Enabled bool // whether a file is written from this log
	runs    []Run
	head    int // index of the first run that is still needed
}

const (
	minPatchedValue = 1 << 10   // a smaller value is written in less time than its runs are found
	maxQueuedRuns   = 256 << 10 // limits the memory while the disk does not keep up
)

// Add notes what the value of record n repeats of old, the value of the record base. q can be nil.
func (q *RunQueue) Add(n uint64, value []byte, base uint64, old []byte) {
	isLarge := min(len(value), len(old)) >= minPatchedValue
	isEnabled := q != nil && q.Enabled
	if !isLarge || !isEnabled || len(q.runs)-q.head >= maxQueuedRuns {
		return
	}

	first := len(q.runs)
	q.runs = findRuns(q.runs, old, value)
	for i := first; i < len(q.runs); i++ {
		q.runs[i].record = n
		q.runs[i].base = base
	}
}

// Between appends the runs of the records from first to last to into. It drops those of earlier records.
func (q *RunQueue) Between(into []Run, first, last uint64) []Run {
	needed := q.runs[q.head:]
	q.head += sort.Search(len(needed), func(i int) bool { return needed[i].record >= first })
	if q.head > len(q.runs)/2 {
		q.runs = append(q.runs[:0], q.runs[q.head:]...)
		q.head = 0
	}

	needed = q.runs[q.head:]
	count := sort.Search(len(needed), func(i int) bool { return needed[i].record > last })
	return append(into, needed[:count]...)
}

const (
	// An anchor is a part of the new value that is searched in the old one. Its size doubles after every runsPerAnchor
	// runs. That limits their number, and ends a series of short matches at the wrong place of a repetitive value.
	minAnchor     = 16
	runsPerAnchor = 4

	// The search covers at most nearBytes on either side of the expected place, and one more for every farDivisor bytes
	// that have not matched. So it reads only a fraction of a value that has changed completely.
	nearBytes  = 256
	farDivisor = 32

	compareBlock = 512 // bytes that are compared at once
)

// findRuns appends the runs that value shares with old. It runs under the cache's lock, so it has to be quicker than
// copying the value, and may miss runs that have moved far.
func findRuns(runs []Run, old, value []byte) []Run {
	done := 0  // the bytes of value before this offset are covered
	shift := 0 // how much later the last run is in old than in value
	for count := 0; ; count++ {
		anchor := minAnchor << (count / runsPerAnchor)
		at, from, found := findAnchor(old, value, done, shift, anchor)
		if !found {
			return runs
		}

		before := commonSuffix(old[:from], value[done:at])
		length := before + commonPrefix(old[from:], value[at:])
		runs = append(runs, Run{at: uint32(at - before), from: uint32(from - before), length: uint32(length)})

		done = at - before + length
		shift = from - at
	}
}

// findAnchor returns the offsets of size equal bytes in value and in old. It tries parts of value at growing distances
// from start. It expects each of them to be shifted like the last run, or like the end of the value.
func findAnchor(old, value []byte, start, shift, size int) (at, from int, found bool) {
	last := len(value) - size
	endShift := len(old) - len(value)
	for skip := 0; start <= last; skip = max(4, 4*skip) {
		at = min(start+skip, last)
		anchor := value[at : at+size]
		radius := min(skip, nearBytes+skip/farDivisor)

		from = indexNear(old, anchor, at+shift, 0)
		if from < 0 && radius > 0 {
			from = indexNear(old, anchor, at+shift, radius)
		}
		if from < 0 && endShift != shift {
			from = indexNear(old, anchor, at+endShift, radius)
		}

		if from >= 0 || at == last {
			return at, from, from >= 0
		}
	}
	return 0, 0, false
}

// indexNear returns the first offset of anchor in old that is within radius of the expected one, or -1.
func indexNear(old, anchor []byte, expected, radius int) int {
	low := min(max(0, expected-radius), len(old))
	high := min(max(0, expected+len(anchor)+radius), len(old))
	if i := bytes.Index(old[low:high], anchor); i >= 0 {
		return low + i
	}
	return -1
}

// commonPrefix returns how many bytes at the beginnings of a and b are equal.
func commonPrefix(a, b []byte) (n int) {
	limit := min(len(a), len(b))
	for n+compareBlock <= limit && bytes.Equal(a[n:n+compareBlock], b[n:n+compareBlock]) {
		n += compareBlock
	}
	for n+8 <= limit && [8]byte(a[n:]) == [8]byte(b[n:]) {
		n += 8
	}
	for n < limit && a[n] == b[n] {
		n++
	}
	return n
}

// commonSuffix returns how many bytes at the ends of a and b are equal.
func commonSuffix(a, b []byte) (n int) {
	limit := min(len(a), len(b))
	for n+8 <= limit && [8]byte(a[len(a)-n-8:]) == [8]byte(b[len(b)-n-8:]) {
		n += 8
	}
	for n < limit && a[len(a)-n-1] == b[len(b)-n-1] {
		n++
	}
	return n
}
