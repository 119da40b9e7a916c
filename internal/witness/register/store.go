package register

import (
	"context"
	"errors"
	"fmt"
)

// Store is the part of witness.Store that reads and writes the register.
type Store interface {
	Read(ctx context.Context) (State, error)
	Swap(ctx context.Context, old, value string) (State, error)
}

// State is what a Store contains.
type State struct {
	Value string // the stored value; "" if nothing was ever written
	// Life is an id that changes whenever the database may have lost writes that it had acknowledged.
	// This happens after a restore, or when a replica took over.
	Life string
	// Keeps is true if every write makes the database grow, because it retains old values, as etcd does. The
	// master then writes as rarely as it can.
	Keeps bool
	// Server names the server, or the group of servers that decide together. It stays the same across restarts. The
	// register remembers it, and a copy of the register on another server has no vote. It is empty if the database
	// itself ensures that replicas accept no writes.
	Server string
	// Origin is set if Value may be a copy although Server does not show it, because two servers can have the same id.
	// It names the place where Value was written. Such a register has no vote, like any other copy.
	Origin string
}

// WriteError adds to the error of a write that the database cannot be written, and the likely causes of a timeout.
func WriteError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("writes to the database do not finish, perhaps because a backup locks the table, "+
			"a synchronous replica is gone or the disk is full: %w", err)
	}
	return fmt.Errorf("the database cannot be written: %w", err)
}
