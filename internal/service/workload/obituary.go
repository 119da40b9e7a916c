package workload

import (
	"errors"
	"os"
	"time"
)

// Obituary contains what the keeper needs to send the peers a death notice for this instance. The keeper is the helper
// process that runs the workload's command.
//
// Only one [Process] of an instance may have an Obituary at a time. The announcement says that the whole
// workload is dead, but a keeper can verify that only for its own Process.
type Obituary struct {
	// Listener is a duplicate descriptor of the instance's listening TCP socket. The keeper answers peers on
	// it after the instance has died. The caller closes Listener after [Prepare] has returned.
	Listener *os.File
	// Instance is the id of this instance. The keeper reveals Secret to the peers as proof that this instance
	// has died.
	Instance [16]byte
	Secret   [32]byte
	// Note is appended to each notice. It may be nil.
	Note *Note
	// Linger limits two periods in the keeper process: the wait for the instance to exit once its connection
	// has closed, and then the announcement of its death.
	Linger time.Duration
}

// deathProofSize is the combined size of Obituary.Instance and Obituary.Secret. The instance sends both to
// the keeper process when the keeper starts.
const deathProofSize = 16 + 32

func (o *Obituary) validate() error {
	return errors.Join(
		fault(o.Listener == nil, "listener: none given"),
		fault(o.Linger <= 0, "linger: %v is not positive", o.Linger),
	)
}
