package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/shell"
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
	name := strings.TrimPrefix(cmd.CommandPath(), "interlok-ha ")
	return slices.Contains(readingCommands, name) && !a.answers && screen.ForPerson(a.stdout)
}

// guessTimeout limits the wait for each local instance, because one of them may be frozen.
const guessTimeout = 2 * time.Second

// guessInstance returns a client for the master among this machine's instances, or else for the first that answers,
// and says which it is. It returns nil if they belong to several clusters, or if none answers.
func (a *app) guessInstance(ctx context.Context, cluster string) *admin.Client {
	all, _ := admin.FindAll(a.clientRoot(), cluster, "") // The caller reports the error of its own search.
	if slices.ContainsFunc(all, func(f admin.Found) bool { return f.Cluster != all[0].Cluster }) {
		return nil
	}

	var chosen admin.Found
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
	return admin.NewClient(chosen.Path)
}

// roleAt returns the role of the instance at a socket, or "" if it does not answer in time.
func roleAt(ctx context.Context, socket string) string {
	ctx, cancel := context.WithTimeout(ctx, guessTimeout)
	defer cancel()

	s, _ := admin.NewClient(socket).Status(ctx) // The role is empty after an error.
	return s.Instance.Role
}

// topLevelGuesses maps the subcommands of other programs to ours, where the spelling or the level differs.
var topLevelGuesses = map[string]string{
	"get":    "cache get",
	"put":    "cache put",
	"set":    "cache put",
	"del":    "cache rm",
	"watch":  "cache watch",
	"leader": "status",
	"master": "status",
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
	case "group":
		if cmd.Flags().Lookup("set") != nil {
			return "write --set failover.group=ADDRESS for the multicast group, " +
				"or --set failover.cluster=NAME for the cluster"
		}
		return "an instance is found by its socket, and not by multicast; leave --group out, or write --cluster NAME"
	}
	return ""
}
