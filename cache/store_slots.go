package cache

import "math/rand/v2"

// slots assigns each entry of a table a stable number, and keeps the finished entries in an LRU list. The
// list is linked by slot numbers, so the garbage collector has no links to trace. Slots are allocated in
// pages, so growing copies none of them.
type slots struct {
	pages        []*[slotsPerPage]slot
	pageVersions []uint64 // for each page, the value of changeCount after its last change; see Blocks
	// changeCount counts the changes. It begins at random, so that a table that replaces another one has other
	// versions.
	changeCount   uint64
	firstFree     uint32 // head of the list of free slots, which slot.older links
	highWaterMark uint32 // the first slot that was never in use
	usedCount     int
	recentlyUsed  []uint32 // slots that applyRecentUses has yet to move to the newest end of the LRU list
	prefetchSink  uint32   // never read; it keeps the compiler from removing the first loop of applyRecentUses

	// lastStripped is the newest slot of a list that the search for details has passed, or the sentinel of that list.
	lastStripped uint32

	names nameIndex // It finds the slots of the entries whose keys have the form NAME@HASH.
}

// slot is a node of a circular list, and stores one entry. The sentinel of a list is between its newest and its
// oldest entry.
type slot struct {
	entry        *entry // nil if the slot is free
	newer, older uint32 // neighbours in the order of use
	expiryTick   int64  // when the entry is next checked for expiry, in units of wheelTick; 0 means never
}

const (
	slotsPerPage    = 256
	maxDeferredUses = 64 // how many uses markUsed collects before it updates the LRU list

	// These two slots are the sentinels of the LRU lists: one for the entries, and one for the finished messages that
	// have a limit of their own.
	entryListHead   = 0
	messageListHead = 1
)

// newSlots returns slots without entries, in which both LRU lists are empty.
func newSlots() slots {
	first := [slotsPerPage]slot{messageListHead: {newer: messageListHead, older: messageListHead}}
	return slots{
		pages:         []*[slotsPerPage]slot{&first},
		pageVersions:  []uint64{0},
		changeCount:   rand.Uint64() >> 1,
		highWaterMark: messageListHead + 1,
	}
}

// noteChange records that the entry in slot i has been written or removed.
func (s *slots) noteChange(i uint32) {
	s.changeCount++
	s.pageVersions[i/slotsPerPage] = s.changeCount
}

func (s *slots) at(i uint32) *slot { return &s.pages[i/slotsPerPage][i%slotsPerPage] }

// add stores an entry in a free slot and sets e.slot to the slot's number.
func (s *slots) add(e *entry) {
	e.slot = s.firstFree
	if e.slot != 0 {
		s.firstFree = s.at(e.slot).older
	} else {
		e.slot = s.highWaterMark
		if e.slot%slotsPerPage == 0 {
			s.pages = append(s.pages, new([slotsPerPage]slot))
			s.pageVersions = append(s.pageVersions, 0)
		}
		s.highWaterMark++
	}

	s.at(e.slot).entry = e
	s.usedCount++
	s.names.add(e)
}

// remove frees the slot of an entry, which must not be in the list of finished entries.
func (s *slots) remove(e *entry) {
	s.noteChange(e.slot)
	s.names.remove(e)

	at := s.at(e.slot)
	at.entry = nil
	at.older = s.firstFree
	s.firstFree = e.slot
	e.slot = 0
	s.usedCount--
}

// markUsed marks slot i as recently used. The LRU list is updated later, in a batch, by applyRecentUses.
func (s *slots) markUsed(i uint32) {
	s.recentlyUsed = append(s.recentlyUsed, i)
	if len(s.recentlyUsed) == maxDeferredUses {
		s.applyRecentUses()
	}
}

// markMessageUsed makes slot i the newest of the finished messages.
func (s *slots) markMessageUsed(i uint32) {
	s.unlink(i)
	s.linkNewest(messageListHead, i)
}

// oldest returns the least recently used entry that is not in flight, or nil.
func (s *slots) oldest() *entry {
	s.applyRecentUses()
	return s.at(s.at(0).newer).entry
}

// oldestMessage returns the first in the list of finished messages, or nil.
func (s *slots) oldestMessage() *entry { return s.at(s.at(messageListHead).newer).entry }

// newest returns the most recently used entry that is not in flight, or nil.
func (s *slots) newest() *entry {
	s.applyRecentUses()
	return s.at(s.at(0).older).entry
}

// applyRecentUses moves the slots in s.recentlyUsed to the newest end of the LRU list. The first loop only prefetches
// the memory that the second loop needs, so that the CPU can load it in parallel.
func (s *slots) applyRecentUses() {
	for _, i := range s.recentlyUsed {
		at := s.at(i)
		s.prefetchSink ^= s.at(at.newer).older ^ s.at(at.older).newer
	}

	for _, i := range s.recentlyUsed {
		s.unlink(i)
		s.linkNewest(entryListHead, i)
	}
	s.recentlyUsed = s.recentlyUsed[:0]
}

// linkNewest adds slot i to a list as its newest element. The caller must first apply the batched LRU updates
// with applyRecentUses, or the order will be wrong.
func (s *slots) linkNewest(list, i uint32) {
	ends := s.at(list)
	at := s.at(i)
	at.newer = list
	at.older = ends.older
	s.at(at.older).newer = i
	ends.older = i
}

// unlink unlinks slot i from its list.
func (s *slots) unlink(i uint32) {
	at := s.at(i)
	if s.lastStripped == i {
		s.lastStripped = at.older
	}
	s.at(at.newer).older = at.older
	s.at(at.older).newer = at.newer
}
