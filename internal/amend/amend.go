// Package amend is the interface through which package mirror amends the messages in a cache. An amendment replaces the
// value of a message, but keeps its age, its expiry and its place in the order of eviction.
package amend

// Config describes the format of messages to the cache, which does not know it.
type Config struct {
	// Strip returns a value without the details that use spare memory, or nil if that kind of value never has any. The
	// master calls it for the values of the default cache when memory becomes short, and holds its lock meanwhile.
	//
	// predates reports whether the value was written before the entry with another key. The amendment gives the value a
	// new record number, so this is the last chance to find that out.
	Strip func(value []byte, predates func(key string) bool) []byte
}

// Store amends the messages of one named cache.
type Store interface {
	// Amend replaces the value of a message, and does not wait for slaves. The value may be only slightly larger,
	// because no limit is checked. If Amend returns false, it has written nothing, and the caller can write as usual.
	Amend(id string, value []byte) bool
	// BorrowMemory reports whether the next write may use spare memory, which the master reclaims with Config.Strip.
	BorrowMemory() bool
}
