package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/systemd"
	"github.com/interlok-ha/interlok-ha/internal/shell"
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

// checkOwners refuses a plan with a unit of another cluster, because preparing it would stop that cluster's service.
func checkOwners(ctx context.Context, bus *systemd.Bus, plan *systemd.Plan, names []string, instance string) error {
	var foreign, owner string
	hasOwnUnits := false
	for _, m := range plan.Members {
		switch its := m.Owner(); {
		case m.Root == "" || its == "":
			// This unit gets no files, or is new.
		case its == instance:
			hasOwnUnits = true
		case runsOtherCluster(ctx, bus, its, instance):
			foreign = m.Name
			owner = its
		}
	}
	if foreign == "" {
		return nil
	}

	// The advised command must not take this cluster's units away in turn.
	if hasOwnUnits {
		names = []string{cmp.Or(systemd.PreparedAs(foreign), foreign)}
	}

	refusal := fmt.Sprintf("refused: %s belongs to the cluster of %s, whose service would stop\n"+
		"nothing was changed; only --instance moves a unit to another cluster", foreign, owner)
	command := setupCommand(owner).Then("", shell.Operands(names...)...)
	return cli.UsageError(refusal, shell.Plain(command))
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
