package mirror

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// A message is stranded if an earlier attempt has left it in flight, a reported workflow has then failed for it, and
// its source does not deliver it again. It is no longer in flight, so only the memory of the program can bring it back.
//
// The method Dropped returns such messages. They are not those that ledger.Ledger.Drop has ended.

const (
	strandedReportTime = 24 * time.Hour // for how long a stranded message is reported
	maxStranded        = 1000           // how many stranded messages are reported
)

// strandedIDs contains the ids of the messages that may be stranded.
type strandedIDs struct {
	mu           sync.Mutex // guards the fields below
	ids          map[string]bool
	searchedTerm uint64 // the term in which the cache was last searched, plus 1 so that 0 means never
}

func (d *strandedIDs) add(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ids == nil {
		d.ids = map[string]bool{}
	}
	if len(d.ids) < maxStranded {
		d.ids[id] = true
	}
}

// isStranded reports whether the message has been stranded within strandedReportTime.
func (m *Message) isStranded() bool {
	hasFailed := m.stranded && m.State == Failed && !m.Cancelled()
	return hasFailed && time.Since(time.UnixMilli(m.Updated)) < strandedReportTime
}

// Dropped returns the ids of the stranded messages. It searches the cache once in each term, and otherwise reads only
// the messages that it has noted.
func (s deliveryStore) Dropped() []string {
	d := &s.mirror.stranded
	term := s.Term() + 1 // 0 stands for a cache that was never searched
	d.mu.Lock()
	searched := d.searchedTerm == term
	d.searchedTerm = term
	d.mu.Unlock()

	if !searched {
		s.mirror.named.Walk("", func(e *cache.Entry) bool {
			if ID(e.Value) != nil && State(e.Value[stateOffset]) == Failed {
				if msg, _ := Unmarshal(e.Value); msg.isStranded() {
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
		return !msg.isStranded()
	})
	return slices.Sorted(maps.Keys(d.ids))
}
