package archive

import (
	"encoding/binary"
	"iter"
	"slices"
)

const (
	numberBits = 22 // how many bits of an element of Index.lists hold the number of a segment
	numberMask = 1<<numberBits - 1

	// MaxSegments is how many segments (entries that list archived ids) a cache may keep. It is half of the numbers
	// that the index can store, which leaves the rest for the segments that arrive during a snapshot.
	MaxSegments = 1 << (numberBits - 1)
)

// Index finds the segments that may have an id. Each copy builds its own, so it is not part of any format.
type Index struct {
	// The first 16 bits of a hash select one of the lists. An element of a list has the next ten bits of the hash, and
	// the number of a segment.
	lists [1 << 16][]uint32
	count int
}

// locate returns the list for a hash, and the bits of the hash that its element in that list has.
func (x *Index) locate(h Hash) (list *[]uint32, tag uint32) {
	return &x.lists[binary.BigEndian.Uint16(h[:])], binary.BigEndian.Uint32(h[2:]) &^ numberMask
}

// add adds the hashes of a segment.
func (x *Index) add(number uint32, s Segment) {
	for h := range s.All {
		list, tag := x.locate(h)
		// The list grows by an eighth, because append would double its memory.
		if n := len(*list); n == cap(*list) {
			*list = append(slices.Grow([]uint32(nil), n+n/8+4), *list...)
		}

		*list = append(*list, tag|number&numberMask)
		x.count++
	}
}

// remove undoes add.
func (x *Index) remove(number uint32, s Segment) {
	for h := range s.All {
		list, tag := x.locate(h)
		if i := slices.Index(*list, tag|number&numberMask); i >= 0 {
			*list = slices.Delete(*list, i, i+1)
			if len(*list) == 0 || cap(*list) > len(*list)*3/2+8 {
				*list = append([]uint32(nil), *list...) // The copy frees the unused capacity.
			}
			x.count--
		}
	}
}

// Candidates yields the numbers of all segments that have the id of h, and rarely the number of another segment.
func (x *Index) Candidates(h Hash) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		list, tag := x.locate(h)
		for _, e := range *list {
			if e&^numberMask == tag && !yield(e&numberMask) {
				return
			}
		}
	}
}

// Len returns the number of hashes.
func (x *Index) Len() int { return x.count }

// Memory returns about how many bytes the lists take.
func (x *Index) Memory() int64 { return indexMemory(x.count) }

// indexMemory returns about how many bytes the index needs for so many hashes: four each, and an eighth of spare
// capacity.
func indexMemory(hashes int) int64 { return int64(hashes) * 9 / 2 }
