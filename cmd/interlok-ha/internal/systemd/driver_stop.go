package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// mountedError is an error of Stop after which a file system may still be mounted.
type mountedError struct{ error }

func (mountedError) Is(target error) bool { return target == units.ErrMounted }

// Stop implements [units.Driver].
func (d *Driver) Stop(ctx context.Context, scope units.Scope) error {
	states, err := d.stop(ctx, scope)
	if err == nil {
		if err := d.checkDisks(ctx, scope); err != nil {
			return mountedError{err}
		}
		if err := d.failedStops(ctx, states); err != nil || scope != units.Leftovers {
			return err
		}
		return d.checkMachine(ctx)
	}

	if mayBeMounted(d.watchedMembers(), states) || d.checkDisks(ctx, scope) != nil {
		return mountedError{err}
	}
	return err
}

// checkMachine returns why this machine could not start the units, which are stopped.
func (d *Driver) checkMachine(ctx context.Context) error {
	d.strays.searchPIDFiles(d.plan)

	err := d.checkStartable()
	// The units are not read again before the stop, because a script may lie on a mount that hangs.
	if time.Since(d.readAt) >= maxPlanAge {
		err = d.reread(ctx)
	}

	if err != nil {
		return err
	}
	return d.checkPolkit(ctx)
}

// checkDisks returns an error if a disk is mounted although its unit has stopped. A bind mount or a container can keep
// it mounted for other processes, so the mount tables of all processes are searched. A slave calls checkDisks every
// second, so once the disks are found released, it reads only its own table.
func (d *Driver) checkDisks(ctx context.Context, scope units.Scope) error {
	if scope != units.Leftovers {
		return nil
	}

	tables := allTables
	if d.disksReleased {
		tables = ownTable
	}

	err := d.bus.checkUnmounted(ctx, d.plan, tables)
	d.disksReleased = err == nil
	return err
}

// stop stops all units of this instance, and returns their last known states, or nil.
func (d *Driver) stop(ctx context.Context, scope units.Scope) (map[string]state, error) {
	if err := d.refresh(ctx); err != nil {
		return nil, err
	}

	if scope == units.Leftovers {
		d.hanging = nil
	}
	// A unit that has crashed and hangs in its stop ends only when its processes are killed. Until then it may need its
	// mounts, so only the units with processes are stopped.
	if len(d.hanging) > 0 {
		scope = units.Processes
	}

	members := slices.DeleteFunc(d.stoppableMembers(), func(m Member) bool {
		return slices.Contains(d.hanging, m.Name) || d.isPaused(m)
	})
	states, err := d.stopMembers(ctx, members, scope)
	if err == nil {
		d.resetSkips()
	}
	return states, err
}

// stopMembers stops the members, which are given in the order of their start. It returns their last known states, or
// nil, and the first error. After an error it goes on with the other units. But if a file system could not be
// unmounted, the units that it depends on stay active.
func (d *Driver) stopMembers(ctx context.Context, members []Member, scope units.Scope) (map[string]state, error) {
	states, failure := d.readStates(ctx)
	if failure != nil {
		return nil, failure
	}

	sequence := stopSequence{scope: scope, rest: stopOrder(members)}
	for batch := sequence.next(states); batch != nil; batch = sequence.next(states) {
		for _, m := range batch {
			d.disksReleased = d.disksReleased && !m.is(".mount")
			failure = cmp.Or(failure, d.queueStop(ctx, m))
		}

		now, err := d.awaitStops(ctx, batch)
		failure = cmp.Or(failure, err)
		if now != nil {
			states = now
		}
	}
	return states, failure
}

// queueStop requests the stop of a unit, and does not wait for it.
func (d *Driver) queueStop(ctx context.Context, m Member) error {
	mode := "replace"
	// During a shutdown, systemd orders the unmount after the end of the instance. The instance waits for the
	// unmount, so that order has to be ignored.
	if m.is(".mount") && d.bus.isShuttingDown(ctx) {
		mode = "ignore-dependencies"
	}
	if err := d.bus.callManager(ctx, "StopUnit", m.Name, mode).Err; err != nil {
		return fmt.Errorf("cannot stop %s: %w", m.Name, err)
	}
	return nil
}

// awaitRequests waits until no start or stop of a member is pending. It returns their last known states, or nil.
func (d *Driver) awaitRequests(ctx context.Context, members []Member) (map[string]state, error) {
	for {
		states, err := d.readStates(ctx)
		i := slices.IndexFunc(members, func(m Member) bool { return states[m.Name].job != "" })
		if err != nil || i < 0 {
			return states, err
		}

		d.awaitEvent(ctx)
		if ctx.Err() != nil {
			return states, fmt.Errorf("%s takes too long to %s", members[i].Name, states[members[i].Name].job)
		}
	}
}

// awaitStops waits for the requested stops of the members, and returns an error if one is still active.
func (d *Driver) awaitStops(ctx context.Context, members []Member) (map[string]state, error) {
	states, err := d.awaitRequests(ctx, members)
	return states, cmp.Or(err, checkStopped(members, states))
}

// failedStops returns an error for each unit whose ExecStop= has not undone what the unit had set up. systemd
// remembers that until the operator resets the unit, so it also outlasts this process.
func (d *Driver) failedStops(ctx context.Context, states map[string]state) (failures error) {
	for _, m := range d.plan.Members {
		if states[m.Name].active != "failed" || !m.undoesByStop() {
			continue
		}

		p, err := d.bus.properties(ctx, m.Name)
		if err != nil {
			return err
		}
		if failedInStop(m, p) {
			failures = errors.Join(failures, fmt.Errorf("the ExecStop= of %s has failed: undo by hand what it left, "+
				"then run %s", m.Name, shell.Plain(shell.Systemctl("reset-failed", m.Name))))
		}
	}
	return failures
}
