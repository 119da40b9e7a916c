package mirror

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// This file finds the stranded messages, and keeps them in the cache; see [ledger.Record.IsStranded]. They cannot be
// stored as in flight, because a program would process a message again that it has rejected. So the master writes such
// a message again when the cache has evicted it.

// At most maxStranded messages are kept in that way, and they take at most 1/strandedShare of the cache's entries.
// Each one makes the cache forget a done message earlier.
const (
	maxStranded   = 1000
	strandedShare = 10
)

// strandedList contains the messages that may be stranded.
type strandedList struct {
	// mu guards the fields below. It is locked after the cache.
	mu  sync.Mutex
	ids map[string]bool
	// searchedTerm is the term in which the cache was last searched, plus 1 so that 0 means never.
	searchedTerm uint64
	// leaving has the values that the cache may have evicted. It is nil unless restoreStranded is running.
	leaving map[string][]byte
}

func (list *strandedList) add(id string) {
	list.mu.Lock()
	defer list.mu.Unlock()
	list.ids[id] = true
}

// remove forgets an id, and returns how many others are noted.
func (list *strandedList) remove(id string) (others int) {
	list.mu.Lock()
	defer list.mu.Unlock()
	delete(list.ids, id)
	return len(list.ids)
}

func (list *strandedList) sorted() []string {
	list.mu.Lock()
	ids := slices.Collect(maps.Keys(list.ids))
	list.mu.Unlock()

	slices.Sort(ids)
	return ids
}

// isStranded is like [ledger.Record.IsStranded].
func (m *Message) isStranded() bool { return m.stranded && m.State == Failed && !m.Cancelled() }

// isStrandedValue reports whether a value of the cache is a stranded message. It decodes only failed ones.
func isStrandedValue(value []byte) bool {
	if ID(value) == nil || State(value[stateOffset]) != Failed {
		return false
	}
	msg, _ := Unmarshal(value)
	return msg.isStranded()
}

// Dropped returns the ids of the stranded messages, sorted. It searches the cache once in each term, and otherwise
// reads only the first maxStranded messages that it has noted. A later one may have expired or been removed.
func (s deliveryStore) Dropped() []string {
	m := s.mirror
	m.searchStranded()
	ids := m.stranded.sorted()
	if len(ids) == 0 { // The status need not wait for the ledger then.
		return nil
	}

	m.mu.Lock() // No message may become stranded between its check and its removal.
	defer m.mu.Unlock()

	confirmed := 0
	return slices.DeleteFunc(ids, func(id string) bool {
		if confirmed == maxStranded {
			return false
		}
		if value, _ := m.named.PeekMessage(id); isStrandedValue(value) {
			confirmed++
			return false
		}

		m.stranded.remove(id)
		return true
	})
}

// searchStranded notes the messages that were stranded before this term, unless it has done so already.
func (m *Mirror) searchStranded() {
	list := &m.stranded
	term := m.termCount.Load() + 1
	list.mu.Lock()
	isSearched := list.searchedTerm == term
	list.mu.Unlock()
	if isSearched {
		return
	}

	// Until the term's first commit, the cache may hide the last writes of the previous master.
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	seesAll := m.cfg.Cache.AwaitSlaves(ctx) == nil

	m.named.Walk("", func(e *cache.Entry) bool {
		if isStrandedValue(e.Value) {
			list.add(string(ID(e.Value)))
		}
		return true
	})

	if seesAll {
		list.mu.Lock()
		defer list.mu.Unlock()
		list.searchedTerm = term
	}
}

// summarizeLeaving is the [archive.Summarizer] of the cache, which calls it for the entries that it is about to evict,
// and for their neighbours.
func (m *Mirror) summarizeLeaving(value []byte) (archive.Item, bool) {
	if !isStrandedValue(value) {
		return summarize(value)
	}

	list := &m.stranded
	list.mu.Lock()
	defer list.mu.Unlock()
	if list.leaving == nil {
		list.leaving = map[string][]byte{}
		go m.restoreStranded()
	}
	list.leaving[string(ID(value))] = bytes.Clone(value)
	return archive.Item{}, false
}

// restoreStranded writes the stranded messages again that the cache has evicted. That can evict further ones. It
// restores each only once, because they would otherwise displace each other for ever in a cache that cannot hold them.
func (m *Mirror) restoreStranded() {
	m.mu.Lock()
	defer m.mu.Unlock()

	room := maxStranded
	if entries, _ := m.named.MessageLimits(); entries > 0 {
		room = min(room, max(1, entries/strandedShare))
	}

	restored := map[string]bool{}
	for id, value := range m.stranded.takeLeaving {
		isGone := !m.named.HasMessage(id) && !m.ledger.Holds(id)
		if !isGone {
			continue
		}
		if others := m.stranded.remove(id); others >= room || restored[id] {
			continue
		}

		if _, err := m.named.Write(context.Background(), id, value, false); err == nil {
			restored[id] = true
			m.stranded.add(id)
		}
	}
}

// takeLeaving yields and removes the entries of list.leaving until there are none, also those that are added meanwhile.
func (list *strandedList) takeLeaving(yield func(id string, value []byte) bool) {
	for {
		list.mu.Lock()
		taken := list.leaving
		list.leaving = nil
		if len(taken) > 0 {
			list.leaving = map[string][]byte{}
		}
		list.mu.Unlock()

		if len(taken) == 0 {
			return
		}
		for id, value := range taken {
			if !yield(id, value) {
				return
			}
		}
	}
}
