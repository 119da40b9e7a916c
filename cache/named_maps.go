package cache

import (
	"cmp"
	"time"
)

// ReserveForMessages is called by package ha, and programs do not need it. It sets Reserve in Config.Maps while the
// cache is in use. Without Config.Maps it does nothing.
func (n *Named) ReserveForMessages() {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	if maps := n.cache.cfg.Maps; maps != nil {
		maps.Reserve = true
	}
}

// ErrMapFull says that one of the user's own entries does not fit into a map or a cache, and that no other may be
// evicted for it; see [Spec]. It wraps [ErrFull].
var ErrMapFull = detailedf(ErrFull, "the map is full")

// MapStatus describes the user's own entries, in maps or in other caches. Refused counts the writes on this instance.
// Evicted counts the entries of maps, for the whole cluster if Maps.Internal is set, and otherwise while this instance
// was master.
type MapStatus struct {
	Room             int64 // memory that the entries may take
	Percent          int   // how much of their limit is used by the entries that must not be evicted
	Evicted, Refused MapLoss
}

// MapLoss counts the entries that were evicted from maps, or the writes that were refused.
type MapLoss struct {
	Count uint64
	Age   time.Duration // time since the last one
}

// Message is called by package mirror, the engine of workflows and the instance, and programs do not need it. It is
// like [Named.Get] for the message with this id. With Config.Maps it may be stored under another key.
func (n *Named) Message(id string) (Entry, bool) {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	return n.get(n.table().messageKey(id))
}

// MessageLimits is called by package mirror, and programs do not need it. It returns how many finished messages the
// cache keeps, or 0 for any number, and how many bytes of memory all entries may take.
func (n *Named) MessageLimits() (count int, memory int64) {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	t := n.table()
	return cmp.Or(t.maxMessages, t.spec.MaxEntries), n.cache.sharedMemoryLimit
}

// HasMessage is called by package mirror and the engine of workflows, and programs do not need it. It reports whether
// [Named.Message] would find the message. It does not copy one that is in flight.
func (n *Named) HasMessage(id string) bool {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()

	t := n.table()
	key := t.messageKey(id)
	if e := t.peek(key); e != nil && e.inFlight && n.cache.hiddenWrites.committedVersion(t, key) == nil {
		return true
	}
	_, ok := n.get(key)
	return ok
}

// Replaces is called by the instance, and programs do not need it. It reports whether a write of this value under this
// key would overwrite an existing value. With Config.Maps, a map's entry and a message may have the same key. Both are
// then kept, so neither replaces the other.
func (n *Named) Replaces(key string, value []byte) bool {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()

	t := n.table()
	if identity := t.messageID.identify(n.name, key, value); identity.isMessage {
		_, ok := n.get(t.messageKey(identity.id))
		return ok
	}
	e, ok := n.get(key)
	return ok && !t.isMessage(key, e.Value)
}

// Map is called by package ha, and programs do not need it. It returns a view of this cache that has only the entries
// of a map, and no messages; see [Maps]. Its Watch can still report the eviction or removal of a key that the view does
// not have.
func (n *Named) Map() *Named { return &Named{cache: n.cache, name: n.name, isMap: true} }

// hidesMessage reports whether the value is a message that this view of a map leaves out.
func (n *Named) hidesMessage(key string, value []byte) bool {
	cfg := &n.cache.cfg
	mayHaveMessages := cfg.Maps != nil && n.name == DefaultName
	return n.isMap && mayHaveMessages && idReader(cfg.Format.ID).isMessage(key, value)
}
