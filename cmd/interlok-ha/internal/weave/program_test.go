//go:build unix

package weave

import (
	"bytes"
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

var full = flag.Bool("full", false, "build with -trimpath, too")

const example = "../../../../examples/woven"

// output runs a command, which dies with the test.
func output(t *testing.T, dir string, env []string, name string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	system.Test(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var out, fault bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, env, &out, &fault
	mortal(cmd)
	err := cmd.Run()
	if err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), fault.String(), cmd.ProcessState.ExitCode()
}

func mustRun(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	out, fault, code := output(t, dir, env, name, args...)
	if code != 0 {
		t.Fatalf("%s %s: exit %d\n%s%s", name, strings.Join(args, " "), code, out, fault)
	}
	return out
}

// builds has what built made, for all tests.
var builds struct {
	sync.Mutex
	dir  string // empty until the first
	done map[string]bool
}

// built is the example as it is, and woven. Nobody writes to them.
func built(t *testing.T, flags ...string) (plain, woven string) {
	t.Helper()
	system.Test(t)
	builds.Lock()
	defer builds.Unlock()
	if builds.dir == "" {
		dir, err := os.MkdirTemp("", "weave-test-")
		if err != nil {
			t.Fatal(err)
		}
		builds.dir, builds.done = dir, map[string]bool{}
		tidy = append(tidy, func() { _ = os.RemoveAll(dir) })
	}
	name := strings.Join(flags, "")
	plain, woven = filepath.Join(builds.dir, "plain"+name), filepath.Join(builds.dir, "woven"+name)
	env := environ()
	if !builds.done[plain] {
		mustRun(t, example, env, "go", slices.Concat([]string{"build", "-o", plain}, flags, []string{"."})...)
		builds.done[plain] = true
	}
	if builds.done[woven] {
		return plain, woven
	}
	r := weaveFor(t, example, false, slices.Concat([]string{"build", "-o", woven}, flags, []string{"."})...)
	mustRun(t, example, env, "go", r.Args...)
	builds.done[woven] = true
	return plain, woven
}

var (
	address  = regexp.MustCompile(`\(?(\{?0x[0-9a-f]+\}?\??|\.\.\.)[^)\n]*\)?`)
	offset   = regexp.MustCompile(` \+0x[0-9a-f]+`)
	sigcode  = regexp.MustCompile(`pc=0x[0-9a-f]+`)
	argument = regexp.MustCompile(`(?m)^([\w./*()\[\]]+?)\([^\n]*\)$`)
)

// trace is a stack trace without what changes from run to run.
func trace(text string) string {
	text = sigcode.ReplaceAllString(text, "pc")
	text = offset.ReplaceAllString(text, "")
	text = argument.ReplaceAllString(text, "$1")
	return address.ReplaceAllString(text, "")
}

// TestSameProgram: with nobody to report to, a woven program does what it did.
func TestSameProgram(t *testing.T) {
	plain, woven := built(t)
	for _, args := range [][]string{nil, {"-n", "3"}, {"-panic", "2"}} {
		out, fault, code := output(t, "", environ(), plain, args...)
		gotOut, gotFault, gotCode := output(t, "", environ(), woven, args...)
		if gotOut != out || gotCode != code {
			t.Errorf("%v: exit %d\n%s\nwant exit %d\n%s", args, gotCode, gotOut, code, out)
		}
		if trace(gotFault) != trace(fault) {
			t.Errorf("%v: another trace\n%s\nwant\n%s", args, gotFault, fault)
		}
		if len(args) == 2 && args[0] == "-panic" && !strings.Contains(gotFault, "orders/services.go:17") {
			t.Errorf("the trace does not tell line 17:\n%s", gotFault)
		}
	}
	twin := filepath.Join(t.TempDir(), "twin")
	mustRun(t, example, environ(), "go", weaveFor(t, example, false, "build", "-o", twin, ".").Args...)
	a, err := os.ReadFile(woven)
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(twin)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(a, b) {
		t.Error("two builds differ")
	}
}

// The example calls its producer through an interface, so the build cannot tell that its workflow publishes.
func TestWorkflowOfTheExampleHasOnce(t *testing.T) {
	points := weaveFor(t, example, false, "build", ".").Points
	i := slices.IndexFunc(points, func(p *Point) bool { return p.Kind == "workflow" })
	if i < 0 || points[i].Repetition != "once" {
		t.Error("the example has no workflow with the word once, so an instance would refuse its producer")
	}
}

// TestTrimmedPaths: -trimpath means the same for woven files.
func TestTrimmedPaths(t *testing.T) {
	if !*full {
		t.Skip("needs -full")
	}
	plain, woven := built(t, "-trimpath")
	_, want, _ := output(t, "", environ(), plain, "-panic", "1")
	_, got, _ := output(t, "", environ(), woven, "-panic", "1")
	if trace(got) != trace(want) || !strings.Contains(got, "\texample.com/woven/orders/services.go:17") {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
