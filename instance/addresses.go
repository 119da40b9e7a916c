package instance

import (
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/addresses"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
)

// This file wires the extension for floating addresses. The rest of the instance uses [floatingAddresses].

// openAddresses prepares the floating addresses, if any are configured and this instance can become master.
func (n *Node) openAddresses() error {
	if len(n.settings.Network.Addresses) == 0 || !n.settings.Election.Candidate {
		return nil
	}

	floating, err := addresses.New(addresses.Config{
		Settings: n.settings,
		Install:  &n.install,
		Log:      n.cfg.Log,
		Until:    func() time.Duration { return n.manager.Guard().Until() },
		View:     n.view,
		GiveUp:   n.giveUp,
	})
	if err != nil {
		return err
	}

	n.floating = heldAddresses{floating}
	return nil
}

// heldAddresses implements [floatingAddresses] with the extension.
type heldAddresses struct{ *addresses.Floating }

func (a heldAddresses) checks() diagnose.AddressChecks { return a.Facts() }
