package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"sort"
)

// The bytes of a segment. Numbers are uvarints, and a text is a number and as many bytes.
//
//	version    the byte 1
//	keep       number, in ms
//	workflow   text
//	outcome    text
//	hashes     16 bytes each, in ascending order
const (
	version  = 1
	hashSize = 16
	// idSize is how many bytes of a Hash depend only on the id.
	idSize = 10
)

// SegmentHashes is how many hashes a master puts into a segment. The entry then just fits into an allocation of 8 KiB.
const SegmentHashes = 496

// Hash identifies a delivery. Its first ten bytes stand for the id, so that the id alone finds it. The other six also
// cover the content, which is the stamp or the fingerprint. Hashes are stored, so the formula must never change.
type Hash [hashSize]byte

// HashOf returns the hash of a delivery.
func HashOf(id, content string) Hash {
	var buf [128]byte
	first := sha256.Sum256(append(buf[:0], id...))
	h := Hash(first[:])

	if content != "" {
		second := sha256.Sum256(append(append(buf[:0], first[:]...), content...))
		copy(h[idSize:], second[:])
	}
	return h
}

// SameID reports whether two hashes stand for one id.
func (h Hash) SameID(o Hash) bool { return bytes.Equal(h[:idSize], o[:idSize]) }

// Segment lists deliveries of one workflow that have the same outcome. Its entry has the time of the newest delivery.
type Segment struct {
	// Keep is for how long, in ms after its newest delivery, the segment stays if the archive has no entry with its
	// workflow's retention time. That entry can be missing, because an import can bring the segment first.
	Keep     int64
	Workflow []byte
	Outcome  []byte

	hashes []byte
}

// Encode returns the value of a segment that is like s, but has the given hashes. It sorts them.
func (s Segment) Encode(hashes []Hash) []byte {
	slices.SortFunc(hashes, func(a, b Hash) int { return bytes.Compare(a[:], b[:]) })

	b := binary.AppendUvarint([]byte{version}, uint64(s.Keep))
	b = append(binary.AppendUvarint(b, uint64(len(s.Workflow))), s.Workflow...)
	b = append(binary.AppendUvarint(b, uint64(len(s.Outcome))), s.Outcome...)

	b = slices.Grow(b, hashSize*len(hashes))
	for _, h := range hashes {
		b = append(b, h[:]...)
	}
	return b
}

// SegmentKey returns the key for a new segment. It depends on the value, so two masters never use one key for different
// segments.
func SegmentKey(value []byte) string {
	sum := sha256.Sum256(value)
	return hex.EncodeToString(sum[:hashSize])
}

// Parse returns the segment in a value, whose memory it shares. Its Workflow is nil if the value has another format.
func Parse(value []byte) Segment {
	if len(value) == 0 || value[0] != version {
		return Segment{}
	}

	keep, n := binary.Uvarint(value[1:])
	if n <= 0 || keep > uint64(MaxTime.Milliseconds()) {
		return Segment{}
	}

	workflow, rest := cutText(value[1+n:])
	outcome, rest := cutText(rest)
	if outcome == nil || len(rest)%hashSize != 0 {
		return Segment{}
	}
	return Segment{Keep: int64(keep), Workflow: workflow, Outcome: outcome, hashes: rest}
}

// cutText returns the text at the beginning of b, or nil if that is incomplete.
func cutText(b []byte) (text, rest []byte) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil
	}
	return b[n:][:size], b[n:][size:]
}

// WorkflowOf returns the workflow of the segment in a value, or nil.
func WorkflowOf(value []byte) []byte { return Parse(value).Workflow }

// Len returns the number of hashes.
func (s Segment) Len() int { return len(s.hashes) / hashSize }

// All yields the hashes.
func (s Segment) All(yield func(Hash) bool) {
	for h := range slices.Chunk(s.hashes, hashSize) {
		if !yield(Hash(h)) {
			return
		}
	}
}

// Find returns the hash that has the same id as h.
func (s Segment) Find(h Hash) (_ Hash, ok bool) {
	compare := func(i int) int { return bytes.Compare(h[:idSize], s.hashes[i*hashSize:][:idSize]) }
	if i, ok := sort.Find(s.Len(), compare); ok {
		return Hash(s.hashes[i*hashSize:]), true
	}
	return Hash{}, false
}
