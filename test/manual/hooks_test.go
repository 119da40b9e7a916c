package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// goCodeUnder returns the first block of Go code after a heading of the guide to hooks.
func goCodeUnder(t *testing.T, heading string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)## " + heading + "\n.*?```go\n(.*?)```")
	found := block.FindStringSubmatch(read(t, "docs/hooks.md"))
	if found == nil {
		t.Fatalf("docs/hooks.md has no Go code under %q", heading)
	}
	return found[1]
}

// runTestOfTheGuide runs the guide's test with the given handler, and returns its output.
func runTestOfTheGuide(t *testing.T, handler string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	args := []string{"test", "-C", Root(t), "-v", "-vet=off"}
	for name, code := range map[string]string{"fulfil.go": handler, "fulfil_test.go": goCodeUnder(t, "In tests")} {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(code), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, file)
	}

	out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
	return string(out), err
}

func TestCommandsOfHooksFailOnlyForTheWrongHandler(t *testing.T) {
	system.Test(t)
	t.Parallel()

	right := goCodeUnder(t, "Write the handler")
	if out, err := runTestOfTheGuide(t, right); err != nil || strings.Contains(out, "WARN") {
		t.Errorf("the right handler ends with %v, want a pass without warnings:\n%s", err, out)
	}

	charge := regexp.MustCompile(`(?s)receipt, err = profiler\.Effect.*?}\)\n`)
	wrong := charge.ReplaceAllLiteralString(right, goCodeUnder(t, "Rehearse a takeover"))
	if out, err := runTestOfTheGuide(t, wrong); err == nil || !strings.Contains(out, `"shipping kettle for "`) {
		t.Errorf("the wrong handler ends with %v, want a failure that shows the empty receipt:\n%s", err, out)
	}
}
