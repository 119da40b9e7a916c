package mirror

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// A message counts as dropped if an earlier attempt has left it in flight, it has then failed here, and its source does
// not deliver it again. It is no longer in flight, so only the memory of the program can bring it back.

const (
	droppedReportTime = 24 * time.Hour // for how long a dropped message is reported
	maxDropped        = 1000           // how many dropped messages are reported
)

// droppedIDs contains the ids of the messages that may have been dropped: an earlier attempt left them in flight, they
// then failed, and no source delivers them again.
type droppedIDs struct {
	mu           sync.Mutex // guards the fields below
	ids          map[string]bool
	searchedTerm uint64 // the term in which the cache was last searched, plus 1 so that 0 means never
}

func (d *droppedIDs) add(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ids == nil {
		d.ids = map[string]bool{}
	}
	if len(d.ids) < maxDropped {
		d.ids[id] = true
	}
}

// isDropped reports whether the message has recently failed after an earlier attempt left it in flight, and its source
// will not deliver it again.
func (m *Message) isDropped() bool {
	hasFailed := m.dropped && m.State == Failed && !m.Cancelled()
	return hasFailed && time.Since(time.UnixMilli(m.Updated)) < droppedReportTime
}

// Dropped returns the ids of the messages that have failed after an earlier attempt left them in flight, and that no
// source delivers again. It searches the cache once in each term, and otherwise reads only the messages that it has
// noted.
func (s deliveryStore) Dropped() []string {
	d := &s.mirror.dropped
	term := s.Term() + 1 // 0 stands for a cache that was never searched
	d.mu.Lock()
	searched := d.searchedTerm == term
	d.searchedTerm = term
	d.mu.Unlock()

	if !searched {
		s.mirror.named.Walk("", func(e *cache.Entry) bool {
			if ID(e.Value) != nil && State(e.Value[stateOffset]) == Failed {
				if msg, _ := Unmarshal(e.Value); msg.isDropped() {
					d.add(msg.ID)
				}
			}
			return true
		})
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.ids, func(id string, _ bool) bool {
		msg, _ := s.mirror.Get(id)
		return !msg.isDropped()
	})
	return slices.Sorted(maps.Keys(d.ids))
}
