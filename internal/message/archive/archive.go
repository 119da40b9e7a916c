// Package archive remembers deliveries after the cache has evicted their records. It defines the formats of the
// archive's entries, the catalog that each copy derives from them, and the forecast of their memory. It has no lock,
// clock or log: package cache stores and replicates the entries, and package mirror decides what remains of a record.
//
// The archive is an ordinary cache with three kinds of entries. A segment lists the hashes of evicted deliveries
// (segment.go). A promise states for how long a workflow's deliveries are remembered, and a loss records that some were
// dropped too early; both are called notes (note.go). Times of type int64 are in ms, on the clock of the cache's log.
// See PROTOCOL.md §10.11.
package archive

import "time"

// Name is the name of the cache that has the archive's entries.
const Name = "FAILOVER_ARCHIVE"

// MinTime and MaxTime limit the time for which a workflow can have its deliveries remembered.
const (
	MinTime = time.Second
	MaxTime = 100 * 365 * 24 * time.Hour
)

// DefaultTime is for how long the deliveries are remembered that no promise covers. It needs no entry, because each
// segment has its own time.
const DefaultTime = 7 * 24 * time.Hour

// Item is what the archive keeps of an evicted record.
type Item struct {
	Workflow string
	Hash     Hash
	// Outcome is opaque to the archive. Items with equal outcomes are stored in one entry, a segment. It is nil if
	// nothing of the record has to remain.
	Outcome []byte
	// Age is set by Store.Find. It is the age of the item's segment, so the record was at least as old.
	Age time.Duration
	// Others is set by cache.Format.Summarize. It has the items of the other workflows that have completed the id.
	Others []Item
}

// Store is the archive of one cache. Its methods are safe for concurrent use, and none waits for a commit.
type Store interface {
	// OnSummary sets a callback for each value that the cache summarizes, which includes all that it is about to evict.
	// The callback runs under the cache's lock, so it must not block, call the cache, or keep the value.
	OnSummary(observe func(value []byte))

	// Create creates the archive's cache on a master, so that entries can be imported before the first call of Promise.
	Create()

	// Promise makes the archive recognise the workflow's records for the time d in place of [DefaultTime], both those
	// that are finished and those that finish next. If d is 0, it renews the latest promise, if there is one. ended is
	// the number of records that are about to finish.
	Promise(workflow string, d time.Duration, ended int) error

	// Find returns the items that may have this id, in all workflows, the newest first.
	Find(id string) []Item

	// Remove removes a workflow's items with this id.
	Remove(workflow, id string) error

	// Status returns the workflows that have declared a time or have archived ids, sorted by name.
	Status() []Status
}

// msToDuration converts milliseconds to a duration. A negative number counts as 0.
func msToDuration(ms int64) time.Duration { return time.Duration(max(0, ms)) * time.Millisecond }
