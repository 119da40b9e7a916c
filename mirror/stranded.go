package mirror

import (
	"bytes"
	"context"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file keeps the stranded messages in the cache; see [record.Record.IsStranded]. They cannot be
// stored as in flight, because a program would process a message again that it has rejected. So the master writes such
// a message again when the cache has evicted it.

// At most maxStranded messages are kept in that way, and they take at most 1/strandedShare of the cache's entries.
// Each one makes the cache forget a done message earlier.
const (
	maxStranded   = 1000
	strandedShare = 10
)

// strandedList contains the stranded messages that the cache is evicting.
type strandedList struct {
	// mu guards leaving. It is locked after the cache.
	mu sync.Mutex
	// leaving has the values that the cache may have evicted. It is nil unless restoreStranded is running.
	leaving map[string][]byte
}

// Dropped returns the ids of the stranded messages, sorted. Those after the first maxStranded may have expired or been
// removed.
func (s deliveryStore) Dropped() []string { return s.mirror.ledger.Stranded(maxStranded) }

// noteLeaving has a stranded message written again if the cache evicts it. The cache calls it for the entries that it
// is about to evict, and for their neighbours.
func (m *Mirror) noteLeaving(value []byte) {
	if !codec.IsStranded(value) {
		return
	}

	list := &m.stranded
	list.mu.Lock()
	defer list.mu.Unlock()
	if list.leaving == nil {
		list.leaving = map[string][]byte{}
		go m.restoreStranded()
	}
	list.leaving[string(ID(value))] = bytes.Clone(value)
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

		m.ledger.Reindex(id)
		if m.ledger.CountListed(record.Stranded) >= room || restored[id] {
			continue
		}

		if _, err := m.amender.Write(context.Background(), id, value, false); err == nil {
			restored[id] = true
			m.ledger.Reindex(id)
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
