package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// Package shell has its own list of subcommands, so it could add a flag that one of them lacks, or miss a new one.
func TestEachSubcommandAcceptsTheFlagThatAimsIt(t *testing.T) {
	billing := shell.TargetOf("billing", "/etc/interlok-ha/billing/bootstrap.properties")
	startsInstance := []string{"dev", "restore", "run"} // These have the flag --cluster for a new instance.

	var check func(group string, cmd *cobra.Command)
	check = func(group string, cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			check(group, sub)
		}
		if cmd.HasSubCommands() || cmd.Hidden || slices.Contains(startsInstance, group) {
			return
		}

		ofGroup := shell.Interlok(shell.Literal(group))
		isAimed := billing.Print(ofGroup) != shell.Target{}.Print(ofGroup)
		if cmd.Flag("cluster") != nil && !isAimed {
			t.Errorf("%s has the flag --cluster, but is not aimed", cmd.CommandPath())
		}

		words := shell.Literal(strings.TrimPrefix(cmd.CommandPath(), "interlok-ha "))
		printed := billing.Print(shell.Interlok(words))
		if err := cmd.ParseFlags(strings.Fields(printed)); err != nil {
			t.Errorf("%s is rejected: %v", printed, err)
		}
	}
	for _, cmd := range new(app).root().Commands() {
		check(cmd.Name(), cmd)
	}
}

func TestTheHintOfJoinNamesTheFolderOfALaterCluster(t *testing.T) {
	var stderr bytes.Buffer
	a := &app{stdout: new(bytes.Buffer), stderr: &stderr}

	a.execute(t.Context(), []string{"join", "--dir", "/etc/interlok-ha/billing", "a-token"})

	if want := "run interlok-ha join --dir /etc/interlok-ha/billing and"; !strings.Contains(stderr.String(), want) {
		t.Errorf("standard error = %q, want %q in it", &stderr, want)
	}
}
