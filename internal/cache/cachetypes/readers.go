package cachetypes

// Blocks divides a cache into parts of up to 256 entries. An entry stays in its block until it is removed. So a reader
// can summarise each block, and later read only the blocks that have changed or that matter to it.
type Blocks struct {
	// Versions has a number for each block, which changes whenever an entry of the block does. A block with the version
	// 0 may change without notice.
	Versions []uint64

	BlockReader
}

// BlockReader reads the entries of [Blocks]. Reading does not count as a use, so it delays no eviction.
type BlockReader interface {
	// Walk calls visit for each entry of a block whose key is wanted. The function wanted may be nil. It must be quick,
	// because the cache is locked while it runs.
	Walk(block int, wanted func(key string) bool, visit func(*Entry))
	// WalkPlaces is like Walk, but selects the entries by their places in the block, or all if places is nil. That is
	// quicker, because it touches no other entry. An entry keeps its place until it is removed. Several entries may
	// share a place in a block without a version.
	WalkPlaces(block int, places []byte, visit func(place byte, e *Entry))
	// Peek returns a copy of an entry.
	Peek(key string) (Entry, bool)
}

// FlightCursor is the position of one reader of cache.Named.FlightChanges. The zero value has read nothing. Only the
// cache uses its fields.
type FlightCursor struct {
	// Log identifies the list of changes that the reader has followed.
	Log any
	// ReportedKeys is the number of keys in that list which the reader has received.
	ReportedKeys int
	// UncommittedKeys had uncommitted writes, so the next call reports them again.
	UncommittedKeys []string
}
