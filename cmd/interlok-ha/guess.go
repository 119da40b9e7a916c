package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// This file helps a person who types what works with other programs.

// readingCommands lists the subcommands that change nothing, and whose exit code is no answer.
var readingCommands = []string{
	"status", "history", "events", "profile", "members ls",
	"cache ls", "cache get", "cache stats", "cache in-flight", "cache watch", "cache export",
	"messages ls", "messages show", "messages workflows",
}

// onlyShows reports whether cmd changes nothing, and prints to a terminal.
func (a *app) onlyShows(cmd *cobra.Command) bool {
	return slices.Contains(readingCommands, subcommandName(cmd)) && !a.answers && screen.ForPerson(a.stdout)
}

// guessTimeout limits the wait for each local instance, because one of them may be frozen.
const guessTimeout = 2 * time.Second

// guessInstance returns a client for the master among this machine's instances, or else for the first that answers,
// and says which it is. It returns nil if they belong to several clusters, or if none answers.
func (a *app) guessInstance(ctx context.Context, cluster string) *adminclient.Client {
	all, _ := adminclient.FindAll(a.clientRoot(), cluster, "") // The caller reports the error of its own search.
	if slices.ContainsFunc(all, func(f adminclient.Found) bool { return f.Cluster != all[0].Cluster }) {
		return nil
	}

	var chosen adminclient.Found
	var chosenRole string
	for _, found := range all {
		if role := roleAt(ctx, found.Path); chosenRole == "" || role == admin.RoleMaster {
			chosen = found
			chosenRole = role
		}
		if chosenRole == admin.RoleMaster {
			break
		}
	}
	if chosenRole == "" {
		return nil
	}

	a.printer.NoteAlways("the " + chosenRole + " " + chosen.Name + " answers; --instance NAME chooses another instance")
	return adminclient.New(chosen.Path)
}

// roleAt returns the role of the instance at a socket, or "" if it does not answer in time.
func roleAt(ctx context.Context, socket string) string {
	ctx, cancel := context.WithTimeout(ctx, guessTimeout)
	defer cancel()

	s, _ := adminclient.New(socket).Status(ctx) // The role is empty after an error.
	return s.Instance.Role
}

// flagHint says what to write in place of another program's flag. It returns "" for any other error.
func flagHint(cmd *cobra.Command, err error) string {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return ""
	}

	switch unknown.GetSpecifiedName() {
	case "json":
		return "write -o json"
	case "endpoints", "endpoint":
		if !cmd.HasParent() {
			return "only the instances of this machine can be reached; for another, run: ssh HOST " +
				shell.Plain(shell.Interlok("status"))
		}
		return "only the instances of this machine can be reached; for another, run: ssh HOST " + cmd.CommandPath()
	case "watch", "w", "W", "follow", "f":
		return watchHint(cmd)
	case "candidate":
		if subcommandName(cmd) == "switchover" {
			return "write --to NAME"
		}
	case "config", "config-file", "c":
		return configFileHint(cmd)
	case "group":
		if cmd.Flags().Lookup("set") != nil {
			return "write --set failover.group=ADDRESS for the multicast group, " +
				"or --set failover.cluster=NAME for the cluster"
		}
		return "an instance is found by its socket, and not by multicast; leave --group out, or write --cluster NAME"
	}
	return ""
}

// watchHint says how to watch the output of cmd for changes. It returns "" unless cmd is a read-only subcommand.
func watchHint(cmd *cobra.Command) string {
	name := subcommandName(cmd)
	repeat := cli.Target(cmd).Sprintf("`watch %s` repeats this subcommand", shell.Interlok(shell.Literal(name)))

	switch {
	case name == "events", name == "cache watch":
		return "leave that flag out, because " + name + " runs until you interrupt it"
	case !slices.Contains(readingCommands, name):
		return ""
	case strings.HasPrefix(name, "cache "):
		return cli.Target(cmd).Sprintf("did you mean `%s`?", shell.Interlok("cache watch"))
	case name == "status", name == "history", name == "members ls":
		return cli.Target(cmd).Sprintf("`%s` prints each change, and %s", shell.Interlok("events"), repeat)
	}
	return repeat
}

// configFileHint says how to pass settings to cmd, or how to select its instance. It returns "" if cmd needs neither.
func configFileHint(cmd *cobra.Command) string {
	switch {
	case !cmd.HasParent():
		return "the file of settings is an argument, as in `interlok-ha run FILE`; subcommands such as status need none"
	case cmd.Flag("set") != nil && strings.Contains(cmd.Use, "FILE"):
		return "the file of settings is an argument; write " + cmd.UseLine()
	case cmd.Flag("set") != nil:
		return "this subcommand reads no file of settings; write --set KEY=VALUE"
	case cmd.Flag("socket") != nil:
		return "an instance is found by its socket; leave that flag out, or write --cluster NAME"
	}
	return ""
}

// subcommandName returns the words after the program's name, such as "cache ls". It returns "" for the program itself.
func subcommandName(cmd *cobra.Command) string {
	_, name, _ := strings.Cut(cmd.CommandPath(), " ")
	return name
}
