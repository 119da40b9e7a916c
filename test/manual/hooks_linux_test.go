package manual

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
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

// TestCommandsOfHooks builds the guide's server in a module of its own, and places two orders, of which one is
// refunded. Then it repeats a third order after a switchover.
func TestCommandsOfHooks(t *testing.T) {
	system.Test(t)
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)

	shipment := regexp.MustCompile(`(?s)_, err = profiler\.Effect.*?}\)\n`)
	handler := shipment.ReplaceAllLiteralString(goCodeUnder(t, "Write the handler"), goCodeUnder(t, "Refund an order"))
	sh.must("mkdir shop && cd shop && cat >fulfil.go <<'EOF'\n" + handler + "\nEOF")
	sh.must("cat >main.go <<'EOF'\n" + strings.Replace(goCodeUnder(t, "HTTP"), ":8080", sh.address, 1) + "EOF")
	// In a workspace, Go can use the packages that it has already compiled for this clone.
	sh.must(fmt.Sprintf("go mod init example.com/shop && go work init . %q && go build -o shop .", Root(t)))

	commands := blocks(t, "hooks.md", "Run it")
	sh.must("interlok-ha dev -- ./shop >dev.log 2>&1 &")
	sh.must(strings.ReplaceAll(commands[1].text, "127.0.0.1:8080", sh.address))
	sh.console(commands[2].text)

	sh.console("$ order o-18 anvil\nthe carrier takes no anvils\nstatus 400")
	sh.console("$ grep -oE '(charging|shipping|refunding) [a-z]+' dev.log\n" +
		"charging kettle\nshipping kettle\ncharging anvil\nrefunding receipt")

	sh.must("kill $!; wait")
	sh.must(commands[3].text)
	sh.console(commands[4].text)
	sh.console("$ grep -oE '(charging|shipping) [a-z]+' shop.log\ncharging kettle\nshipping kettle")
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

	charge := regexp.MustCompile(`(?s)receipt, err := profiler\.Effect.*?}\)\n`)
	wrong := charge.ReplaceAllLiteralString(right, goCodeUnder(t, "Rehearse a takeover"))
	if out, err := runTestOfTheGuide(t, wrong); err == nil || !strings.Contains(out, `"shipping kettle for "`) {
		t.Errorf("the wrong handler ends with %v, want a failure that shows the empty receipt:\n%s", err, out)
	}
}
