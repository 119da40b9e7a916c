package cache

import (
	"slices"
	"strings"
)

// minFlightLog is how many keys a flightLog may have, however few entries are in flight.
const minFlightLog = 1024

// flightLog has the keys whose entries began or ceased to be in flight. A table starts one for its first reader, and
// drops it when a list of all that is in flight would be shorter. So a reader that stops leaves no cost behind.
type flightLog struct{ keys []string }

// noteFlight records that an entry begins or ceases to be in flight.
func (t *table) noteFlight(key string) {
	switch log := t.flightLog; {
	case log == nil:
	case len(log.keys) >= max(minFlightLog, len(t.inFlight)):
		log.keys, t.flightLog = nil, nil
	default:
		log.keys = append(log.keys, strings.Clone(key))
	}
}

// FlightCursor is the position of one reader of [Named.FlightChanges]. The zero value has read nothing.
type FlightCursor struct {
	log    *flightLog
	read   int      // number of keys of the log that were reported
	hidden []string // keys with uncommitted writes, which are reported again until readers see those
}

// FlightChanges says how the result of [Named.InFlightKeys] has changed. A key can be listed more than once, and
// although it has not changed.
type FlightChanges struct {
	InFlight []string // keys that are in flight now
	Ended    []string // keys that are finished or removed now
	Complete bool     // InFlight has all keys in flight, so every other key has ended
}

// FlightChanges returns what has changed since the last call with this cursor, and advances the cursor. The result is
// complete at the first call, after a snapshot, and after about as many changes as there are entries in flight. So the
// cost follows the number of changes, and an entry that stays in flight costs nothing.
func (n *Named) FlightChanges(cur *FlightCursor) (changes FlightChanges) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.c.adoptPending()
	t := n.table()
	if t.flightLog == nil {
		t.flightLog = new(flightLog)
	}
	if cur.log != t.flightLog {
		changes = FlightChanges{InFlight: n.inFlightKeys(), Complete: true}
	} else {
		for _, key := range slices.Concat(cur.hidden, cur.log.keys[cur.read:]) {
			if n.c.hidden.mayBeInFlight(t, key) {
				changes.InFlight = append(changes.InFlight, key)
			} else {
				changes.Ended = append(changes.Ended, key)
			}
		}
	}
	*cur = FlightCursor{log: t.flightLog, read: len(t.flightLog.keys)}
	for v := n.c.hidden.first; v != nil; v = v.next {
		if v.t == t {
			cur.hidden = append(cur.hidden, strings.Clone(v.key))
		}
	}
	return changes
}

// mayBeInFlight reports whether the newest or the committed version of a key is in flight.
func (h *hidden) mayBeInFlight(t *table, key string) bool {
	if e := t.peek(key); e != nil && e.inFlight {
		return true
	}
	v := h.committedVersion(t, key)
	return v != nil && v.entry.InFlight
}
