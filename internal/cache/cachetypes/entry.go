package cachetypes

import (
	"encoding/hex"
	"time"
)

// Entry is a copy of an entry in the cache.
type Entry struct {
	Key      string
	Value    []byte
	N        uint64        // number of the log record that wrote this entry; 0 if only this instance has the entry
	Age      time.Duration // time since the entry was written
	InFlight bool          // the work on this entry is unfinished, so it is neither evicted nor expires
	// Orphan is set if the key has a diverged entry, which a former master wrote and its successor never received. It
	// is the log position of that write. If InFlight is true too, both masters may have worked on the entry.
	Orphan *Pos
	From   InstanceID // the former master that wrote the diverged entry; set together with Orphan
}

// Pos is a position in the log: the number of a record, and the epoch in which it was written.
type Pos struct {
	Epoch uint64
	N     uint64
}

// Less reports whether p lies before q.
func (p Pos) Less(q Pos) bool { return p.Epoch < q.Epoch || (p.Epoch == q.Epoch && p.N < q.N) }

// InstanceID identifies an instance: 128 random bits, which are new at each start of the process.
type InstanceID [16]byte

// String returns the id as 32 hexadecimal digits.
func (id InstanceID) String() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether the id is unset.
func (id InstanceID) IsZero() bool { return id == InstanceID{} }
