// Package witness gives a database a vote in the election of the master. Most programs need only package ha, flow or
// profiler, and do not import this one.
//
// The database can be the PostgreSQL that the service uses anyway. Two machines and such a witness have three votes, so
// there is at most one master, even when the network splits (PROTOCOL.md §6.8).
//
// [Store] is the interface for a database. The packages etcd, mysql and postgres implement it.
package witness

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/election/register"
)

// Store is a database that keeps one value, which all instances share. Read and Swap both return the state of
// the database after the call, or an error if ctx ends first. If Swap returns an error, the outcome is
// unknown: the value may have been written, or may still be written later.
type Store interface {
	// Read returns the newest value that was written. It must not return an older one from a replica or
	// a cache.
	Read(ctx context.Context) (State, error)
	// Swap is a compare-and-swap: it writes value if the database still contains old ("" means no value). It
	// succeeds only once the result is durable.
	//
	// If old equals value, Swap changes nothing, but must still fail if the database does not accept writes.
	// If both are "" and the database contains a value, Swap should not hold up the writes of other instances.
	Swap(ctx context.Context, old, value string) (State, error)
	Close() error
}

// State is what a Store contains. Its field Value is the stored value, and is "" if nothing was ever written. Its field
// Life changes whenever the database may have lost writes that it had acknowledged. The aliased type describes the
// other fields, with which a driver reveals copies and a database that grows with each write.
type State = register.State
