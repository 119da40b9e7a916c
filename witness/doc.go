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

	"github.com/interlok-ha/interlok-ha/internal/witness/register"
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

// State is what a Store contains. Its field Keeps is a bool, and the others are strings:
//
//   - Value is the stored value. It is "" if nothing was ever written.
//   - Life is an id that changes whenever the database may have lost writes that it had acknowledged. That happens
//     after a restore, or when a replica takes over.
//   - Keeps is true if every write makes the database grow, because it retains old values, as etcd does. The master
//     then writes as rarely as it can.
//   - Server names the server, or the group of servers that decide together, and stays the same across restarts. A copy
//     of the value on another server has no vote. Server is empty if the database itself ensures that replicas accept
//     no writes.
//   - Origin is set if Value may be a copy although Server does not show that, because two servers can have the same
//     id. It names the place where Value was written. Such a value has no vote, like any other copy.
type State = register.State
