package admin

import (
	"context"
	"time"
)

// Node is the instance that the API controls. Its methods must be safe for concurrent use. Operations such as
// Switchover block until they are complete. They return errors of type [*Error], whose Kind determines the
// HTTP status.
type Node interface {
	// Status returns the current status. It does not wait for the network.
	Status() Status
	// Subscribe returns a channel with the events. The first event contains the current state. The channel is
	// closed when ctx ends or the reader is too slow.
	Subscribe(ctx context.Context) <-chan Event
	// Switchover transfers mastership to the named instance, or to the best successor if the name is empty.
	// It waits for the new master's heartbeat. If ctx has no deadline, a default is computed from the stop
	// timeout and the lease.
	Switchover(ctx context.Context, to string) (master string, err error)
	// Drain makes the instance resign, and keeps it from becoming master again until Resume is called.
	// Without force it fails if no other instance could become master.
	Drain(ctx context.Context, force bool) error
	// Resume lets the instance become master again after Drain.
	Resume(ctx context.Context) error
	// Promote makes the instance claim mastership. With force it does so even without the votes of a
	// majority.
	Promote(ctx context.Context, force bool) error
	// Maintenance suspends takeovers in the whole cluster for the given duration. Zero ends the suspension.
	Maintenance(ctx context.Context, d time.Duration) error
}

// Forgetter is a [Node] that can remove a silent instance from the voters. The operator requests this if the
// instance will not return.
type Forgetter interface {
	Forget(ctx context.Context, name string) error
}

// Waiter is implemented by a [Node] that supports warm standby, in which the command is already running and
// waits until the instance is master.
type Waiter interface {
	// Wait waits until the instance is master, and returns the environment variables for the term. pid
	// is the process id of the caller.
	Wait(ctx context.Context, pid int) (map[string]string, error)
}
