package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
)

// wantHint checks that a command line is a usage error with this text in its hint.
func wantHint(t *testing.T, typed, want string) {
	t.Helper()
	var stderr bytes.Buffer
	a := &app{stdout: new(bytes.Buffer), stderr: &stderr}

	code := a.execute(t.Context(), strings.Fields(typed))
	if _, hint, _ := strings.Cut(stderr.String(), "hint: "); code != cli.ExitUsage || !strings.Contains(hint, want) {
		t.Errorf("%s exits with %d and prints %q, want %d and the hint %q", typed, code, &stderr, cli.ExitUsage, want)
	}
}

func TestAWrongGuessLeadsToTheRightCommand(t *testing.T) {
	for typed, want := range map[string]string{
		"ps":                     "`interlok-ha status`",
		"nodes":                  "`interlok-ha members ls`",
		"stepdown":               "`interlok-ha switchover`",
		"logs -f":                "`journalctl -u interlok-ha`",
		"config validate a.conf": "`interlok-ha config check FILE`",
		"member list":            "`interlok-ha members ls`",
		"members list":           "`interlok-ha members ls`",
		"member remove c":        "`interlok-ha members rm NAME`",
		"cluster node add d":     "`interlok-ha join`",
		"maintenance enable":     "`interlok-ha maintenance on`",
		"help pause":             "`interlok-ha maintenance on`",
		"cache nonsense":         "see `interlok-ha cache --help`",

		// A search for a similar spelling would wrongly suggest leave, run and dev for these words.
		"lease grant 5": "failover.delay",
		"txn":           "no transactions",
		"dsn":           "`interlok-ha status`",

		"property set maintenance-mode=true": "`interlok-ha maintenance on`",
		"switchover --candidate b":           "write --to NAME",

		"events -f":             "leave that flag out",
		"status --watch":        "`interlok-ha events`",
		"cache ls -w":           "`interlok-ha cache watch`",
		"messages ls --watch":   "`watch interlok-ha messages ls`",
		"events --follow":       "leave that flag out",
		"drain --watch":         "see `interlok-ha drain --help`",
		"run --config a.conf":   "write interlok-ha run [FILE]",
		"dev --config a.conf":   "write --set KEY=VALUE",
		"status -c a.conf":      "leave that flag out",
		"-c patroni.yml status": "leave that flag out",
		"--config a.conf":       "`interlok-ha run FILE`",
	} {
		wantHint(t, typed, want)
	}
}

// This test finds entries of guesses whose hint can never appear. That happens if two entries list the same word, or if
// a listed word has become a real subcommand.
func TestEachGuessGetsItsHint(t *testing.T) {
	for _, g := range guesses {
		for _, typed := range g.typed {
			wantHint(t, typed, g.hint)
		}
	}
}

func TestEachSuggestedCommandExists(t *testing.T) {
	suggested := regexp.MustCompile("`interlok-ha ([^`]*)`")
	for _, g := range guesses {
		for _, match := range suggested.FindAllStringSubmatch(g.hint, -1) {
			cmd, rest, err := new(app).root().Find(strings.Fields(match[1]))
			if err == nil {
				err = cmd.ParseFlags(rest)
			}
			if err == nil {
				err = cmd.ValidateArgs(cmd.Flags().Args())
			}

			// Hints name the cache's subcommands without their argument KEY, so the error about that missing argument
			// is accepted.
			lacksOnlyKey := strings.Contains(cmd.Use, " KEY") && len(rest) == 0
			if cmd.HasSubCommands() || (err != nil && !lacksOnlyKey) {
				t.Errorf("%s finds %q with the error %v, want a valid call", match[0], cmd.CommandPath(), err)
			}
		}
	}
}
