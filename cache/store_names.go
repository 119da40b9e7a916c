package cache

import (
	"github.com/google/btree"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// nameIndex finds the entries whose keys have the form NAME@HASH by their name alone; see [delivery.NameOf]. Each item
// has 32 bits of the name's hash, and then the entry's slot. So it takes about 12 bytes, has no pointer, and stays
// quick if many entries have the same name.
type nameIndex struct {
	items *btree.BTreeG[uint64] // nil until the first such entry is added
}

const nameIndexDegree = 32

func nameItem(name string, slot uint32) uint64 { return hashOf(name)<<32 | uint64(slot) }

// add adds an entry that has a slot, if its key has a name.
func (x *nameIndex) add(e *entry) {
	name, ok := delivery.NameOf(e.key())
	if !ok {
		return
	}

	if x.items == nil {
		x.items = btree.NewOrderedG[uint64](nameIndexDegree)
	}
	x.items.ReplaceOrInsert(nameItem(name, e.slot))
}

// remove removes an entry that still has its slot.
func (x *nameIndex) remove(e *entry) {
	if name, ok := delivery.NameOf(e.key()); ok {
		x.items.Delete(nameItem(name, e.slot))
	}
}
