package instance

import (
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/unitwork"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// This file wires the extension for systemd units. The rest of the instance uses [serviceUnits] and [work.Units].

// unitDriver controls the units. The program interlok-ha implements it, so that a Go program links no D-Bus.
type unitDriver = units.Driver

// openUnits prepares the systemd units. It returns what runs them, or nil if the service does not consist of units.
func (n *Node) openUnits() work.Units {
	u := unitwork.New(unitwork.Config{
		Settings: n.settings,
		Target:   n.target,
		Install:  &n.install,
		Log:      n.cfg.Log,
		Driver:   n.cfg.Units,
		Cgroup:   n.cfg.Cgroup,
		Tell:     n.tellElection,
		Record:   n.history.RecordChange,

		InMaintenance: n.isInMaintenance,
		LastWorked:    n.lastWorked,
		IsUnusable:    func() bool { return n.health.Fails() || n.floating.Unfit() != "" },
	})

	n.units = systemdUnits{u}
	if n.cfg.Units == nil {
		return nil
	}
	return u
}

// systemdUnits implements [serviceUnits] with the extension.
type systemdUnits struct{ *unitwork.Work }

func (u systemdUnits) checks() diagnose.UnitChecks { return u.Facts() }
