package instance

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
)

// This file has the interfaces through which the instance calls its extensions.

// floatingAddresses are the IP addresses that only the master has. The file addresses.go supplies them.
type floatingAddresses interface {
	// Hold adds the addresses in the background, and keeps them until Release removes them.
	Hold()
	Release()
	// Wait returns when the addresses have been set, or could not be set.
	Wait()
	// Unfit returns a sentence about the interfaces that cannot serve their addresses, or "".
	Unfit() string
	// Watch probes who answers for the addresses, until ctx ends.
	Watch(ctx context.Context) error
	// checks returns the checks of a snapshot of those probes.
	checks() diagnose.AddressChecks
}

// noAddresses stands in if this instance has no floating addresses.
type noAddresses struct{}

func (noAddresses) Wait()                          {}
func (noAddresses) Unfit() string                  { return "" }
func (noAddresses) Hold()                          {}
func (noAddresses) Release()                       {}
func (noAddresses) Watch(context.Context) error    { return nil }
func (noAddresses) checks() diagnose.AddressChecks { return nil }

// serviceUnits are the systemd units of the service, and the jobs of their timers. The file units.go supplies them.
// Package work starts and stops them.
type serviceUnits interface {
	timerJobs
	// Removed returns the listed units that this instance no longer runs.
	Removed() []string
	// Acknowledge clears the reports of past events.
	Acknowledge() error
	// AddToReport adds what the peers have to know about the jobs, and MergeReport stores what a peer has added.
	AddToReport(*peerinfo.Report)
	MergeReport(peerinfo.Report)
	// checks returns the checks of a snapshot of the units.
	checks() diagnose.UnitChecks
}

// timerJobs lets a planned stop wait for the jobs of timers, while the service works on.
type timerJobs interface {
	// HoldStop notifies the election once the jobs have ended. CallOffStop undoes that, and reports whether a job ran.
	HoldStop()
	CallOffStop() (hadAwaitedJobs bool)
	// DelayStop reports whether a planned stop that begins now has to wait for a job. AwaitedJobs names those jobs.
	DelayStop() bool
	AwaitedJobs() []string
	// WatchStop returns a function that reports whether such a stop applies to a process already, and since when.
	WatchStop(pid int) func() (since time.Time, applies bool)
	// NoteRefusal records that a stop has refused a delivery of a process, which may belong to a job.
	NoteRefusal(pid int)
}

// votingDatabase is a database that has one vote in elections. The file witness.go supplies it.
type votingDatabase interface {
	// Sender passes each heartbeat to the peers and to the database.
	failover.Sender
	// Run passes the database's answers to the election, until ctx ends.
	Run(ctx context.Context) error
	// checks returns the checks of a snapshot of the database.
	checks() diagnose.WitnessChecks
}
