package cache

import "strings"

// PartPrefix begins the keys of entries that belong to another entry, such as the pages of a long journal. They are
// no work of their own, so [NamedStatus] counts them apart.
const PartPrefix = "flow-part/"

func isPart(key string) bool { return strings.HasPrefix(key, PartPrefix) }

// InFlightKeys returns the keys of the entries in flight, in no particular order. It is much cheaper than
// [Named.WalkInFlight]. A write that is not committed yet can make the list too long, but not too short.
func (n *Named) InFlightKeys() []string {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.c.adoptPending()
	return n.inFlightKeys()
}

func (n *Named) inFlightKeys() []string {
	t := n.table()
	keys := make([]string, 0, len(t.inFlight))
	for _, slot := range t.inFlight {
		keys = append(keys, strings.Clone(t.slots.at(slot).e.key()))
	}
	for _, p := range n.c.hidden.places(nil, t, func(_ place, e *Entry) bool { return e.InFlight }) {
		if e := t.peek(p.e.key()); e == nil || !e.inFlight {
			keys = append(keys, strings.Clone(p.e.key()))
		}
	}
	return keys
}

// KeysWithPrefix returns the keys that begin with prefix, committed or not, in no particular order. It looks at all
// keys, but at no value.
func (n *Named) KeysWithPrefix(prefix string) (keys []string) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for i := uint32(0); i < n.table().slots.end; i++ {
		if e := n.table().slots.at(i).e; e != nil && strings.HasPrefix(e.key(), prefix) {
			keys = append(keys, strings.Clone(e.key()))
		}
		n.c.yieldLock(i)
	}
	return keys
}
