package instance

import (
	"context"

	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
)

// This file has the interfaces through which the instance calls the extensions for its service.

// floatingAddresses are the IP addresses that only the master has. The file addresses.go supplies them.
type floatingAddresses interface {
	work.Floating
	// Hold adds the addresses in the background, and keeps them until Release removes them.
	Hold()
	Release()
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
