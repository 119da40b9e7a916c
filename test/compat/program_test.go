//go:build linux

package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestProgram compares the subcommands, flags, settings and outputs of today's program with those of the release.
func TestProgram(t *testing.T) {
	facts := func(program string) []string {
		return slices.Concat(verbs(t, program), settings(t, program), running(t, program))
	}
	was := facts(releasedProgram(t))
	is := facts(lab.Binary())
	if len(was) < 500 {
		t.Errorf("the release has only %d facts, so this test sees nothing", len(was))
	}

	t.Logf("the release has %d facts, and this version %d", len(was), len(is))
	for _, fact := range gone(was, is, exceptions(t)) {
		t.Errorf("the release had, and this version has not: %s", fact)
	}
}

// call runs a program with little more than a home, and returns what it printed
// and its exit code.
func call(t *testing.T, program string, args ...string) (stdout string, code int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = []string{"HOME=/nonexistent", "PATH=/usr/bin:/bin", "XDG_RUNTIME_DIR=" + t.TempDir()} // instances of others are not seen
	out, err := cmd.Output()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatalf("%s %v: %v", program, args, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

var (
	flagLine = regexp.MustCompile(`(?m)^ +(?:-\w, )?--[a-z].*(?:\n {16,}\S.*)*`)
	flagPart = regexp.MustCompile(`^(?:(-\w), )?(--[\w-]+)( [A-Z=]+)?`)
	fallback = regexp.MustCompile(`\(default (.*?)\)`)
)

// verbs are the facts of what can be called, by the program's own help.
func verbs(t *testing.T, program string, path ...string) (facts []string) {
	t.Helper()
	name := strings.Join(path, " ")
	help, code := call(t, program, append(path, "--help")...)
	if code != 0 {
		t.Fatalf("%s %s --help: exit %d", program, name, code)
	}
	facts = append(facts, "verb "+name)
	for _, text := range flagLine.FindAllString(help, -1) {
		text = strings.Join(strings.Fields(text), " ")
		part := flagPart.FindStringSubmatch(text)
		fact := fmt.Sprintf("flag %s %s", name, part[2])
		facts = append(facts, fact)
		if part[1] != "" {
			facts = append(facts, fmt.Sprintf("flag %s %s", name, part[1]))
		}
		if part[3] != "" {
			facts = append(facts, fact+" takes a value")
		}
		if d := fallback.FindStringSubmatch(text); d != nil {
			facts = append(facts, fact+" is without it "+d[1])
		}
	}
	// What a shell would complete is the list of verbs, and needs no parsing.
	words, _ := call(t, program, append(append([]string{"__complete"}, path...), "")...)
	for line := range strings.Lines(words) {
		verb, _, ok := strings.Cut(line, "\t")
		if ok && verb != "help" && len(path) < 2 && name != "completion" && name != "help" {
			facts = append(facts, verbs(t, program, append(path[:len(path):len(path)], verb)...)...)
		}
	}
	return facts
}

// settings are the facts of all keys: their defaults, and what becomes of other
// values in a file. Some calls without an instance tell of exit codes.
func settings(t *testing.T, program string) (facts []string) {
	t.Helper()
	files, err := filepath.Glob("testdata/*.properties")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files of settings: %v", err)
	}
	for _, file := range append(files, "") {
		args := []string{"config", "show", "-o", "json"}
		if file != "" {
			args = append(args, file)
		}
		out, code := call(t, program, args...)
		var list []struct{ Key, Value string }
		if err := json.Unmarshal([]byte(out), &list); err != nil {
			t.Errorf("%s %v: exit %d, %v", program, args, code, err)
		}
		for _, s := range list {
			facts = append(facts, strings.TrimSpace(fmt.Sprintf("setting %s = %s %s", s.Key, s.Value, file)))
		}
	}
	for _, line := range []string{
		"version", "keygen", "nonsense", "status", "status --nonsense", "is-master", "is-master a b", "events", "switchover", "drain", "cache ls", "cache get",
		"config check", "config check testdata/design33.properties", "config check /no/such/file", "config check --set failover.delay=x",
		"config show --set failover.delay=x", "run --set failover.delay=x", "run /no/such/file", "completion bash", "completion nonsense", "weave", "demo now",
	} {
		_, code := call(t, program, strings.Fields(line)...)
		facts = append(facts, fmt.Sprintf("exit %d of %s, without an instance", code, line))
	}
	return facts
}
