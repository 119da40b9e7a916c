package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/systemd"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// This file connects the subcommand run with systemd units.

// unitWork is the part of [masterWork] that controls systemd units.
type unitWork struct {
	units units.Driver // units is nil unless failover.workload.unit is set.
}

// checkUnitsOfWitness returns an error if a machine that only votes still has one of the listed disks mounted.
func checkUnitsOfWitness(ctx context.Context, s *config.Settings) error {
	if err := systemd.CheckWitness(ctx, s.Units); err != nil {
		return fmt.Errorf("cannot join the cluster: %w", err)
	}
	return nil
}

// workStopTime returns how long the command or the units may need to stop.
func workStopTime(s *config.Settings) time.Duration { return systemd.StopTime(s) }

// useUnits prepares w for running systemd units. The master's command is then this program's own `unit run`, which
// holds open the socket that systemd needs to start the units. So they can start only while that process is running.
func (w *masterWork) useUnits(ctx context.Context, s *config.Settings) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}

	driver, err := openUnits(ctx, s)
	if err != nil {
		return err
	}

	w.cgroup = systemd.CgroupOf(driver.Plan().Slice)
	if err := w.cgroup.Check(); err != nil {
		driver.Close()
		return cli.UsageError(fmt.Sprintf("the units could not be ended: %v", err),
			"start the instance with systemctl, as the user of its unit")
	}

	w.units = driver
	w.command = append([]string{self, "unit", "run"}, s.Units...)
	w.environ = append(slices.Clone(w.environ), gateVariable+"="+w.cgroup.Gate)
	return nil
}

// openUnits checks that `unit setup` was run for the units in the settings. The setup permits this instance to
// kill the units, and keeps anyone else from starting them.
func openUnits(ctx context.Context, s *config.Settings) (*systemd.Driver, error) {
	driver, err := systemd.Open(ctx, s.Units, s, append([]string{ownProgram, "unit", "stop"}, s.Units...))
	if err != nil {
		return nil, withUnitHint(err)
	}

	plan := driver.Plan()
	if err = plan.Startable(); err != nil {
		prepare := shell.TargetOf(s.Cluster, s.File()).Print(shell.Interlok("unit setup", s.Units...))
		err = cli.UsageError(err.Error(), "as root: "+prepare)
	} else if unsafe := plan.CheckSettings(s); len(unsafe) > 0 {
		err = cli.UsageError(unsafe[0].Text, unsafe[0].Remedy)
	}

	if err != nil {
		driver.Close()
		return nil, err
	}
	return driver, nil
}

// withUnitHint turns the error about a unit that cannot be loaded into a usage error.
func withUnitHint(err error) error {
	if _, ok := errors.AsType[*systemd.NoUnitError](err); ok {
		return cli.UsageError(err.Error(), "`"+shell.Plain(shell.Systemctl("list-unit-files"))+"` shows what it has")
	}
	return err
}

// stopLeftoverUnits stops the units that are still active when the instance starts, before it joins the cluster. It
// returns an error only if a file system stays mounted. The peers assume that a running slave has unmounted it, so a
// new master would mount it too, without fencing this machine.
func stopLeftoverUnits(ctx context.Context, driver units.Driver) error {
	if driver == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, leftoverTimeout)
	defer cancel()
	if err := driver.Stop(ctx, units.Leftovers); errors.Is(err, units.ErrMounted) {
		return fmt.Errorf("cannot join the cluster: %w", err)
	}
	return nil // the running instance tries again, and reports the problem
}
