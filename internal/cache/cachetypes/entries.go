package cachetypes

import "context"

// PartPrefix begins the keys of entries that belong to another entry, such as the pages of a long journal. They are not
// separate units of work, so cache.NamedStatus counts them separately.
const PartPrefix = "flow-part/"

// FlightChanges says how the result of cache.Named.InFlightKeys has changed. It may list a key more than once, and it
// may list keys that have not changed.
type FlightChanges struct {
	InFlight []string // keys that are in flight now
	Ended    []string // keys that are finished or removed now
	Complete bool     // InFlight has all keys in flight, so every other key has ended
}

// Amender amends and commits the messages of one named cache. It is for package mirror, and programs do not need it.
type Amender interface {
	// AfterCommit calls the function then once, with true when all writes so far are committed as by Cache.HeldOrAlone.
	// If the commit fails or takes long, the argument is false, and the caller gets the outcome from HeldOrAlone.
	//
	// The function may run in any goroutine, even before AfterCommit returns. Other commits wait while it runs, so it
	// must not block, or wait for a writer of the cache.
	AfterCommit(then func(isCommitted bool))
	// Amend replaces the value of a message, and does not wait for slaves. The value may be only slightly larger,
	// because no limit is checked. If Amend returns false, it has written nothing, and the caller can write as usual.
	Amend(id string, value []byte) bool
	// MayDelay reports whether the caller may put off the next write of a message in flight for a moment. That needs
	// commits on disk, with which the cache delays such writes too. The message also has to have room to grow by so
	// many bytes, and to be amendable in case another writer takes that room.
	MayDelay(id string, growth int) bool
	// SetDelayedWriter registers the function that stores all writes which were put off after MayDelay. A program's
	// put, write, swap or removal calls that function first, without the cache's lock, and so cannot overtake them.
	SetDelayedWriter(write func())
	// WriteDelayed stores the delayed writes, by calling the function that SetDelayedWriter has registered, if any.
	WriteDelayed()
	// Write is like cache.Named.Write, but does not store the delayed writes first. Storing them takes the ledger's
	// lock, so a caller that holds that lock has to use this method.
	Write(ctx context.Context, key string, value []byte, inFlight bool) (Pos, error)
	// Discard removes an entry, and waits neither for the delayed writes nor for slaves.
	Discard(key string)
	// MayStoreDetails reports whether the next write may have details. That is false only if they have used up their
	// share in a cache from which the master cannot remove them.
	MayStoreDetails() bool
	// CountsAsMessage reports whether the entry with this key is a message, or is or was in flight.
	CountsAsMessage(key string) bool
	// IsContested reports whether a former master's version of a message or a run waits for [Owner.WhileIdle]. The
	// owner then begins no attempt of it, and no effect.
	IsContested(key string) bool
	// NoteWork notes that the write at this position stands for work, and not for a mere attempt. A program's own
	// writes count without that. See PROTOCOL.md §5.
	NoteWork(at Pos)
	// AwaitWorkOf begins a pause, because another master has become known. It does nothing with a quorum.
	AwaitWorkOf(master InstanceID, epoch uint64)
	// PausePhase returns a number that is odd during a pause, and grows at its beginning and at its end. In a pause the
	// master waits for the work of another one, and the owners begin no attempt.
	PausePhase() uint64
	// SetOwner sets the owner of the messages, or that of the runs.
	SetOwner(ofRuns bool, owner Owner)
}
