package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// This file suggests the right command to a person who types a subcommand that does not exist.

// guess is a hint for users who have typed a subcommand of another program, such as systemctl.
type guess struct {
	// typed lists the beginnings of the command lines that get the hint, without the program's name.
	typed []string
	hint  string
}

// guesses covers the subcommands of systemctl, etcdctl, patronictl and pcs, and words that many programs use. The
// longest match wins, so the entry for "member add" overrides the entry for "member".
var guesses = []guess{
	// These subcommands show the state.
	{[]string{"ps", "ls", "list", "show", "info", "state", "topology", "leader", "master"}, didYouMean("status")},
	{[]string{"endpoint", "cluster", "resource", "quorum", "alarm", "list-units", "dsn"}, didYouMean("status")},
	{[]string{"health", "endpoint health", "is-active", "is-failed"}, didYouMean("status --exit-code")},
	{[]string{"check", "cluster verify"}, didYouMean("doctor")},
	{[]string{"nodes", "node", "member", "peers"}, didYouMean("members ls")},
	{[]string{"log", "logs", "journal"}, hintf(
		"under systemd the log is in %s, and %s lists the takeovers",
		shell.ServiceLog("-u"), shell.Interlok("history"))},

	// These move the service, or keep it where it is.
	{[]string{"failover", "stepdown", "step-down", "demote", "resign", "handover"}, didYouMean("switchover")},
	{[]string{"move", "move-leader", "resource move", "resource relocate"}, didYouMean("switchover --to NAME")},
	{[]string{"flush"}, didYouMean("switchover --cancel")},
	{[]string{"standby", "node standby", "cluster standby", "resource ban", "cordon"}, didYouMean("drain")},
	{[]string{"unstandby", "node unstandby", "cluster unstandby", "undrain", "uncordon"}, didYouMean("resume")},
	{[]string{"resource clear", "resource cleanup"}, didYouMean("resume")},
	{[]string{"pause", "node maintenance", "resource unmanage"}, didYouMean("maintenance on")},
	{[]string{"maintenance status", "maintenance show"}, didYouMean("status")},
	{[]string{"property set maintenance-mode=true", "maintenance start"}, didYouMean("maintenance on")},
	{[]string{"property set maintenance-mode=false", "maintenance stop"}, didYouMean("maintenance off")},
	{[]string{"unpause", "node unmaintenance", "resource manage"}, didYouMean("maintenance off")},
	{[]string{"resource restart", "resource disable", "resource enable"}, hintf(
		"%s restarts the service on another machine, and %s lets you stop it by hand",
		shell.Interlok("switchover"), shell.Interlok("maintenance on"))},
	{[]string{"alarm disarm"}, didYouMean("acknowledge")},
	{[]string{"stonith confirm"}, didYouMean("fence confirm NAME")},
	{[]string{"stonith"}, "the setting failover.fence.command powers a former master off"},

	// These change the members.
	{[]string{"setup", "bootstrap", "cluster setup", "resource create"}, didYouMean("init")},
	{[]string{"add", "member add", "members add", "node add", "cluster node add", "host"}, hintf(
		"%s without arguments prints a token here; paste it into %s on the new machine",
		shell.Interlok("init"), shell.Interlok("join"))},
	{[]string{"member remove", "member rm", "node remove", "cluster node remove"}, didYouMean("members rm NAME")},
	{[]string{"remove", "rm", "delete"}, hintf(
		"%s removes a machine, and %s an entry",
		shell.Interlok("members rm NAME"), shell.Interlok("cache rm KEY"))},
	{[]string{"cluster destroy"}, didYouMean("leave")},

	// These concern the cache.
	{[]string{"get"}, didYouMean("cache get")},
	{[]string{"put", "set"}, didYouMean("cache put")},
	{[]string{"del"}, didYouMean("cache rm")},
	{[]string{"watch"}, didYouMean("cache watch")},
	{[]string{"reinit", "endpoint hashkv"}, didYouMean("cache verify")},
	{[]string{"snapshot", "config backup"}, didYouMean("backup FILE")},
	{[]string{"snapshot restore", "config restore"}, didYouMean("restore FILE")},
	{[]string{"snapshot status"}, didYouMean("cache ls --file PATH")},
	{[]string{"lock", "elect"}, didYouMean("run -- COMMAND")},
	{[]string{"txn"}, hintf("the cache has no transactions, and %s writes one entry", shell.Interlok("cache put"))},
	{[]string{"compact", "compaction", "defrag"}, "the cache compacts its file by itself"},

	// These concern the settings.
	{[]string{"validate", "config validate", "config verify", "config test"}, didYouMean("config check FILE")},
	{[]string{"show-config", "cat", "property", "config get", "config list"}, didYouMean("config show")},
	{[]string{"edit", "edit-config", "config edit", "config set", "property set"}, hintf(
		"edit /etc/interlok-ha/bootstrap.properties on each machine, and then run %s on one machine at a time",
		shell.Service("restart"))},
	{[]string{"reload", "config reload", "daemon-reload"}, hintf(
		"%s loads changed keys, and %s changed settings",
		shell.Service("reload"), shell.Service("restart"))},
	{[]string{"lease"}, "the master's lease is the setting failover.delay times failover.retries"},
	{[]string{"constraint"}, "the settings failover.slave.position and failover.failback prefer one machine"},

	// systemd starts and stops the instance.
	{[]string{"start", "cluster start"}, hintf(
		"did you mean %s, or %s on a machine that init or join has set up?",
		shell.Interlok("run"), shell.Service("start"))},
	{[]string{"stop", "cluster stop"}, hintf(
		"%s stops this instance, and %s only moves the service away",
		shell.Service("stop"), shell.Interlok("drain"))},
	{[]string{"restart", "try-restart"}, hintf(
		"%s restarts this instance, and %s restarts the service on another machine",
		shell.Service("restart"), shell.Interlok("switchover"))},
	{[]string{"enable", "cluster enable"}, systemctlHint("enable")},
	{[]string{"disable", "cluster disable"}, systemctlHint("disable")},
	{[]string{"is-enabled"}, systemctlHint("is-enabled")},
	{[]string{"reset-failed"}, systemctlHint("reset-failed")},
	{[]string{"kill"}, systemctlHint("kill")},
	{[]string{"mask"}, systemctlHint("mask")},
	{[]string{"unmask"}, systemctlHint("unmask")},
}

// synonyms maps words of other programs to our subcommands with the same meaning. It also applies to nested
// subcommands, so a user who types "cache del" gets the hint "cache rm".
var synonyms = map[string]string{
	"set":     "put",
	"del":     "rm",
	"delete":  "rm",
	"remove":  "rm",
	"keys":    "ls",
	"list":    "ls",
	"dump":    "export",
	"load":    "import",
	"serve":   "run",
	"server":  "run",
	"enable":  "on",
	"disable": "off",
}

// hintf formats a hint that contains commands. The commands have no --cluster flag even if the user has typed one,
// because the flags of an unknown subcommand are not parsed.
func hintf(format string, commands ...shell.Command) string {
	var printed []any
	for _, command := range commands {
		printed = append(printed, "`"+shell.Plain(command)+"`")
	}
	return fmt.Sprintf(format, printed...)
}

func didYouMean(words shell.Literal) string { return hintf("did you mean %s?", shell.Interlok(words)) }

func systemctlHint(words shell.Literal) string {
	return hintf("did you mean %s?", shell.Service(words))
}

// subcommandHint says what to type in place of args, whose first word is not a subcommand of cmd. It looks in guesses
// and synonyms first, and only then for a subcommand with a similar spelling. Spelling comes last because it can
// mislead: "set" looks like "get", but means the opposite.
func subcommandHint(cmd *cobra.Command, args []string) string {
	group := strings.Fields(subcommandName(cmd))
	if hint := guessedHint(slices.Concat(group, args)); hint != "" {
		return hint
	}

	candidates := append([]string{synonyms[args[0]]}, cmd.SuggestionsFor(args[0])...)
	for _, name := range candidates {
		if slices.ContainsFunc(cmd.Commands(), func(sub *cobra.Command) bool { return sub.Name() == name }) {
			return "did you mean `" + cmd.CommandPath() + " " + name + "`?"
		}
	}
	return "see `" + cmd.CommandPath() + " --help`"
}

// guessedHint returns the hint for the longest prefix of words that has an entry in guesses, or "".
func guessedHint(words []string) string {
	const longestGuess = 3
	for n := min(len(words), longestGuess); n > 0; n-- {
		typed := strings.Join(words[:n], " ")
		for _, g := range guesses {
			if slices.Contains(g.typed, typed) {
				return g.hint
			}
		}
	}
	return ""
}
