package cachetypes

// Owner is the state machine that writes the messages of a cache, or its runs. Without a quorum it decides what becomes
// of a former master's version of one. See PROTOCOL.md §10.4.
type Owner interface {
	// Compare is called under the cache's lock. It returns nil if the ordinary rules for diverged entries apply.
	Compare(ours, theirs Side) *Verdict
	// WhileIdle calls settle under the owner's lock, and then reads the entry again if settle returns true. It does
	// nothing if an attempt is in progress.
	WhileIdle(key string, settle func() (hasWritten bool))
}

// Side is the version of a message or a run that one side of a split has. Its bytes must not be changed.
type Side struct {
	Value []byte
	// Part returns this side's value of a page, or nil.
	Part func(key string) []byte

	// These fields describe the master's side since the fork. With IsArchived, Value is only the archived outcome.
	IsUnchanged, WasRemoved, IsArchived bool
	// IsMissing says that the master has no version, and revives the other one unless there is a verdict.
	IsMissing bool
}

// Verdict is the result of [Owner.Compare].
type Verdict struct {
	// Writes has the entries that replace the master's. A run comes after its pages.
	Writes []Write
	// IsLost says that the master goes on without some progress of the other side.
	IsLost bool
	// ListsOurs says that the lost progress is the master's own, so the version that Writes replaces is listed.
	ListsOurs bool
}

// Write is one entry of a [Verdict].
type Write struct {
	Key      string
	Value    []byte
	InFlight bool
}
