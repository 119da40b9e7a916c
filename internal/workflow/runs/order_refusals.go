package runs

import (
	"maps"
	"time"
)

// refusedFor is how long the status mentions an order key after the last start that was refused for it.
const refusedFor = 10 * time.Minute

// refusedStarts counts the starts that checkLaneRoom has refused for one order key.
type refusedStarts struct {
	key   string
	count int
	last  time.Time
}

// refusals has the order keys of a workflow whose starts were recently refused. The zero value is ready for use.
type refusals struct{ byKey map[string]refusedStarts }

// add records that a start with this order key was refused.
func (r *refusals) add(key string) {
	if r.byKey == nil {
		r.byKey = map[string]refusedStarts{}
	}

	earlier := r.byKey[key].count
	if time.Since(r.byKey[key].last) > refusedFor {
		earlier = 0
	}
	r.byKey[key] = refusedStarts{key: key, count: earlier + 1, last: time.Now()}
}

// recent forgets the old refusals. It returns the entry of the order key with the most refusals, and the number of
// order keys that still have refusals.
func (r *refusals) recent() (most refusedStarts, keys int) {
	maps.DeleteFunc(r.byKey, func(_ string, s refusedStarts) bool { return time.Since(s.last) > refusedFor })

	for _, s := range r.byKey {
		if s.count > most.count || (s.count == most.count && s.key < most.key) {
			most = s
		}
	}
	return most, len(r.byKey)
}
