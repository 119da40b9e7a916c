package cache

import (
	"fmt"
	"strconv"
	"time"
)

// Maps makes the named caches the maps of a program, as package ha needs them. The default cache then holds two
// kinds of values: the program's entries, and messages. A message never replaces or evicts an entry.
type Maps struct {
	// MessageID returns the id of the message that is encoded in value, or nil if value is no message.
	MessageID func(value []byte) []byte
	// Reserve keeps an eighth of the room for entries free for messages.
	Reserve bool
	// NoEviction makes a write fail with [ErrMapFull], instead of evicting entries.
	NoEviction bool
	// Internal names a cache that is no map, and none of the program's data.
	Internal string
}

// IsInternal reports whether this is the cache that Maps.Internal names.
func (n *Named) IsInternal() bool { return n.c.cfg.Maps != nil && n.c.cfg.Maps.Internal == n.name }

// messageShare is the part of the room for entries that Maps.Reserve keeps free.
const messageShare = 8

// ErrMapFull says that an entry does not fit into a map, see [Maps]. It wraps [ErrFull].
var ErrMapFull error = mapFull{}

type mapFull struct{}

func (mapFull) Error() string { return "cache: the map is full" }
func (mapFull) Unwrap() error { return ErrFull }

// MapStatus says what the limits have cost the maps. Refused counts the writes on this instance. Evicted counts
// for the whole cluster if Maps.Internal is set, and otherwise while this instance was master.
type MapStatus struct {
	Room             int64 // memory that the entries of all maps may take
	Evicted, Refused MapLoss
}

// MapLoss counts the entries that were evicted from maps, or the writes that were refused.
type MapLoss struct {
	Count uint64
	Age   time.Duration // time since the last one
}

// mapLoss is a MapLoss with the uptime of the last one.
type mapLoss struct {
	count uint64
	at    time.Duration
}

func (l *mapLoss) add(now time.Duration) { *l = mapLoss{l.count + 1, now} }

func (l mapLoss) export(now time.Duration) MapLoss { return MapLoss{l.count, now - l.at} }

// mapRoom returns how much memory the entries of all maps may take.
func (c *master) mapRoom() int64 {
	if m := c.cfg.Maps; m != nil && m.Reserve {
		return c.entryLimit - c.entryLimit/messageShare
	}
	return c.entryLimit
}

// checkMapRoom returns an error if the map t must refuse an entry. old is what the key has now, or nil.
func (c *master) checkMapRoom(t *table, old *entry, key string, size int) error {
	need, isNew := entryMemory(len(key), size), old == nil || old.message
	if !isNew {
		if need -= old.memory(); need <= 0 || old.fits(size) {
			return nil
		}
	}
	all, room := c.local.totals(), c.mapRoom()
	var why string
	switch strict := t.maps.NoEviction; {
	case strict && isNew && t.spec.MaxEntries > 0 && t.finishedEntries() >= t.spec.MaxEntries:
		why = fmt.Sprintf("it has %d entries; remove some, or raise failover.cache.max.entries", t.finishedEntries())
	case strict && all.mapEntries+need > room:
		why = fmt.Sprintf("the maps have room for %d KiB; remove entries, or raise failover.cache.max.bytes", room>>10)
	case all.kept()+need > c.entryLimit && all.kept()-all.mapEntries > c.entryLimit-room && (strict || all.messages > all.finishedMessages):
		why = "messages in flight take its room; finish some, or raise failover.cache.max.bytes"
	default:
		return nil
	}
	c.refused.add(c.uptime())
	return fmt.Errorf("%w: %s", ErrMapFull, why)
}

// shrinkMaps evicts one batch of entries if a write has made the maps larger than their room.
func (c *master) shrinkMaps() {
	for i := 0; i < sweepBatch && c.local.totals().mapEntries > c.mapRoom(); i++ {
		t := c.local.fullest(true)
		if t == nil {
			return
		}
		c.evict(t, t.slots.oldest())
	}
}

// evict evicts an entry or a finished message, and counts that.
func (c *master) evict(t *table, e *entry) {
	if t.maps != nil && !e.message {
		c.countEvicted(1)
	}
	t.noteEviction(e)
	c.drop(t, e, OpEvict)
	c.counters.Evictions++
}

// countTrimmed counts the entries that a new master had to leave out when it loaded its copy. They are not lost
// before that, because a slave gets them again from its master.
func (c *master) countTrimmed() {
	if r := c.local; r.lost > 0 {
		c.countEvicted(r.lost)
		r.lost = 0
	}
}

// evictedKey is the entry of the cache Maps.Internal that has the number of evicted entries, in decimal. As a part of
// the log it outlasts the master, as the loss does.
const evictedKey = "ha/evicted"

// evictions returns how many entries were evicted from maps.
func (c *master) evictions() MapLoss {
	if t := c.internal(); t != nil && t.peek(evictedKey) != nil {
		e := t.peek(evictedKey)
		count, _ := strconv.ParseUint(string(e.value()), 10, 64) // anything else counts as none
		return MapLoss{count, age(e.created, c.now())}
	}
	return c.evicted.export(c.uptime())
}

// countEvicted adds to the number of entries that were evicted from maps.
func (c *master) countEvicted(more uint64) {
	c.evicted = mapLoss{c.evictions().Count + more, c.uptime()}
	if t := c.internal(); t != nil && c.writable {
		c.store(t, evictedKey, strconv.AppendUint(nil, c.evicted.count, 10), c.now(), false)
	}
}

// internal returns the table of the cache Maps.Internal, or nil if the log has none.
func (c *core) internal() *table {
	if m := c.cfg.Maps; m != nil {
		if t := c.local.named(m.Internal); t != nil && t.declared {
			return t
		}
	}
	return nil
}

// keepsEntries reports whether Maps.NoEviction applies to the table.
func (t *table) keepsEntries() bool { return t.maps != nil && t.maps.NoEviction }
