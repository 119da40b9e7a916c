package setup

import (
	"context"
	"os"
	"os/user"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// This file has the checks about the health check.

// healthOnSlaves warns if the health check runs on slaves too, and the user has not chosen that. The service is stopped
// on a slave, so a check that needs the service fails there, and no slave can take over.
func (s Site) healthOnSlaves(context.Context) []Finding {
	if len(s.Settings.Health.Command) == 0 || s.Settings.Shown(keyHealthOn).Origin != "default" {
		return nil
	}
	return finding(Risk, "for such a check set "+keyHealthOn+" = master, as init --health does, and otherwise = all",
		"the health check runs on slaves too, where the service is stopped, so a check that needs the service "+
			"prevents every takeover")
}

// sendsSignalZero matches the usual track_script of keepalived, such as killall -0 haproxy.
var sendsSignalZero = regexp.MustCompile(`\b(p?kill|killall)\s+(-\w+\s+)*-(s\s*)?0\b`)

// healthNeedsRoot warns of a health check that passes for root, but not for the user of the instance. To find out, it
// runs the check as both. It does so only for a new cluster, where root has just typed the command. A command that
// comes from a join token or from a file is never run as root.
func (s Site) healthNeedsRoot(ctx context.Context) []Finding {
	command := s.Settings.Health.Command
	if !s.Founding || len(command) == 0 || os.Geteuid() != 0 {
		return nil
	}
	account, err := user.Lookup(s.Service["User"])
	if err != nil || account.Uid == "0" {
		return nil
	}

	passes := func(words ...[]string) bool {
		ctx, cancel := context.WithTimeout(ctx, s.Settings.Health.Timeout)
		defer cancel()
		line := slices.Concat([]string{"env", "--chdir=/"}, slices.Concat(words...))
		return workload.Once(ctx, line, []string{"PATH=" + strings.Join(servicePath, ":")}) == nil
	}
	remedy := "choose a check that needs no privileges, such as curl -fsS http://localhost/ or " +
		shell.Plain(shell.Systemctl("is-active UNIT")) + ", and write it to " + keyHealth + " on each machine"

	// There is nothing to report if the check passes for the instance's user, or if no command at all can be run as
	// that user.
	unprivileged := s.asInstance(account)
	if !passes(unprivileged, []string{"true"}) || passes(unprivileged, command) {
		return nil
	}

	if passes(command) {
		if passes(unprivileged, command) { // the service has come up meanwhile
			return nil
		}
		return finding(Risk, remedy, "the health check passes for root, but fails for the user %s, who runs it, so "+
			"the service would keep moving", account.Username)
	}

	// The check fails for root too, as it does while the service is not running, so the trials show nothing. Only one
	// well-known mistake can still be recognised from the text of the command.
	if len(s.Settings.Units) > 0 && sendsSignalZero.MatchString(strings.Join(command, " ")) {
		return finding(Risk, remedy, "the health check sends a signal, which root may do, but the user %s, who runs "+
			"it, may not signal the processes of other users", account.Username)
	}
	return nil
}

// asInstance returns the words that run a command with the user, the groups and the capabilities of the instance.
func (s Site) asInstance(account *user.User) []string {
	names := strings.Fields(s.Service["AmbientCapabilities"])
	if len(s.Settings.Network.Addresses) > 0 { // addressDropIn is not written yet
		names = append(names, "cap_net_admin", "cap_net_raw")
	}

	capabilities := "-all"
	for _, name := range names {
		capabilities += ",+" + strings.TrimPrefix(name, "cap_")
	}

	words := append(asUser(account, s.Service), "--inh-caps", capabilities, "--ambient-caps", capabilities)
	if s.Service["NoNewPrivileges"] == "yes" { // then sudo does not work
		words = append(words, "--no-new-privs")
	}
	return words
}
