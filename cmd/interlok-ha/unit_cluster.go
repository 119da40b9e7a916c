package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/systemd"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// This file decides on which of a machine's clusters `unit` acts, and protects the units of the other ones.

// instanceOfCluster returns the systemd unit that runs this machine's instance of a cluster.
func instanceOfCluster(ctx context.Context, cluster string) (string, error) {
	if unit := setup.ServiceOf(setup.SettingsOf("/", cluster)); unit != "" {
		return unit, nil
	}
	if clusterOfService(ctx) == cluster {
		return defaultInstance, nil
	}
	return "", cli.UsageError(fmt.Sprintf("no cluster %q is set up in %s", cluster, setup.SystemDir),
		"give --cluster the value of failover.cluster")
}

// chosenInstance returns the systemd unit of the instance that the flags of `unit setup` select.
func chosenInstance(cmd *cobra.Command, instance, cluster string) (string, error) {
	instance = strings.TrimSuffix(instance, ".service") + ".service"
	if cluster == "" {
		return instance, nil
	}

	unit, err := instanceOfCluster(cmd.Context(), cluster)
	if err == nil && cmd.Flags().Changed("instance") && unit != instance {
		return "", cli.UsageError(fmt.Sprintf("the cluster %q is run by %s, and not by %s", cluster, unit, instance),
			"leave out --cluster or --instance")
	}
	return unit, err
}

// setupCommand returns `unit setup` for the systemd unit of an instance.
func setupCommand(instance string) shell.Command {
	if instance == defaultInstance {
		return shell.Interlok("unit setup")
	}
	return shell.Interlok("unit setup --instance", instance)
}

// foreignUnitError is returned by `unit setup` for units that belong to another cluster.
type foreignUnitError struct {
	error          // This is the usage error for the user of `unit setup`.
	cause string   // cause is the first line of that error.
	roots []string // roots has the names under which the units were prepared.
}

func (e foreignUnitError) Unwrap() error { return e.error }

// forNewMachine rewords the error for init or join. The original error suggests a flag that moves the unit to this
// cluster, but only `unit setup` has that flag.
func (e foreignUnitError) forNewMachine(subcommand string) error {
	remove := shell.Plain(shell.Interlok("unit remove", shell.Operands(e.roots...)...))
	return cli.UsageError(e.cause+"\nnothing was changed",
		"to stop it there and free it, run this, and then "+subcommand+" again: "+remove)
}

// checkOwners rejects a plan that contains a systemd unit of another cluster, because setting the unit up for this
// cluster would stop the other cluster's service. If the other cluster's instance is stopped and disabled, there is no
// service to protect. checkOwners then accepts the unit, and returns a note about it.
func checkOwners(
	ctx context.Context, bus *systemd.Bus, plan *systemd.Plan, names []string, instance string,
) (notes []string, _ error) {
	var foreign, owner string
	var roots []string
	hasOwnUnits := false
	for _, m := range plan.Members {
		switch its := m.Owner(); {
		case m.Root == "" || its == "":
			// This unit gets no files, or is new.
		case its == instance:
			hasOwnUnits = true
		case !runsOtherCluster(ctx, bus, its, instance):
			// There is no conflict. Either the unit's cluster was deleted, or the unit already belongs to this cluster
			// and only the instance's own systemd unit is changing.
		case isRetired(ctx, bus, its):
			notes = append(notes, m.Name+" was taken from the cluster of "+its+", which is stopped and disabled")
		default:
			foreign = m.Name
			owner = its
			roots = append(roots, cmp.Or(systemd.PreparedAs(m.Name), m.Name))
		}
	}
	if foreign == "" {
		return notes, nil
	}

	// The advised command must not take this cluster's units away in turn.
	if hasOwnUnits {
		names = []string{cmp.Or(systemd.PreparedAs(foreign), foreign)}
	}

	cause := fmt.Sprintf("refused: %s belongs to the cluster of %s, whose service would stop", foreign, owner)
	command := setupCommand(owner).Then("", shell.Operands(names...)...)
	refusal := cli.UsageError(cause+"\nnothing was changed; only --instance moves a unit to another cluster",
		shell.Plain(command))

	slices.Sort(roots)
	return nil, foreignUnitError{error: refusal, cause: cause, roots: slices.Compact(roots)}
}

// isRetired reports whether the systemd unit of an instance is known to be stopped and disabled.
func isRetired(ctx context.Context, bus *systemd.Bus, unit string) bool {
	instance, err := bus.Instance(ctx, unit)
	return err == nil && instance.IsRetired
}

// runsOtherCluster reports whether the systemd unit owner runs another cluster than the unit instance. It does not if
// it or its settings were deleted, or if one cluster is changing from one unit to the other.
func runsOtherCluster(ctx context.Context, bus *systemd.Bus, owner, instance string) bool {
	theirs, err := clusterRunBy(ctx, bus, owner)
	if err != nil {
		_, hasNoUnit := errors.AsType[*systemd.NoUnitError](err)
		return !hasNoUnit && !errors.Is(err, fs.ErrNotExist)
	}

	ours, _ := clusterRunBy(ctx, bus, instance) // After an error the names differ.
	return theirs != ours
}

// clusterRunBy returns the name of the cluster whose instance a systemd unit starts.
func clusterRunBy(ctx context.Context, bus *systemd.Bus, unit string) (string, error) {
	instance, err := bus.Instance(ctx, unit)
	if err != nil {
		return "", err
	}

	s, err := settingsOf(instance)
	if err != nil {
		return "", err
	}
	return s.Cluster, nil
}

// checkInCluster refuses the removal of a unit that is prepared for another cluster than the named one.
func checkInCluster(ctx context.Context, names []string, cluster string) error {
	instance, err := instanceOfCluster(ctx, cluster)
	if err != nil {
		return err
	}

	for _, name := range names {
		if owner := systemd.OwnerOf(name); owner != "" && owner != instance {
			return cli.UsageError(
				fmt.Sprintf("refused: %s belongs to the cluster of %s, and not to %q", name, owner, cluster),
				"to remove it from that cluster: "+shell.Plain(shell.Interlok("unit remove", name)))
		}
	}
	return nil
}
