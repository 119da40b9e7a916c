package manual

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestCommands types the tutorial into a shell, and once its cluster runs, the commands of the guides. What needs
// root, systemd or Docker is run by test/install and test/units.
func TestCommands(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)
	// A workspace stands in for the clone, so that the test writes nothing there.
	sh.must(fmt.Sprintf("go mod init example.com/clone && go work init . %q", Root(t)))
	sh.follow("tutorial.md", "Write a service", "Start a cluster")

	// The guides are written for one instance on each machine, and begin on the master a.
	sh.must(`export INTERLOK_HA_SOCKET=$(find "$XDG_RUNTIME_DIR" -name a.sock)`)
	sh.console("$ interlok-ha status --exit-code\n")
	sh.follow("cache.md", "Read and write", "Export, import and compare")
	sh.follow("reference/hooks.md", "In any language")
	sh.follow("operating.md", "Hand over", "Maintenance")

	sh.must("cat >append.sh <<'EOF'\n" + blocks(t, "guarantees.md", "The fencing token")[0].text + "EOF")
	sh.must("INTERLOK_HA_TOKEN=2-b sh append.sh new && ! INTERLOK_HA_TOKEN=1-a sh append.sh late")
	sh.console("$ cat out.txt\nnew\n")

	sh.must("interlok-ha switchover --no-wait --to a && unset INTERLOK_HA_SOCKET")
	sh.follow("tutorial.md", "Place an order", "Kill the master", "Inspect the cache", "Clean up")
}

// TestCommandsOfCommand moves a program between the two instances of the guide's trial.
func TestCommandsOfCommand(t *testing.T) {
	system.Test(t)
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()

	newShell(t).follow("command.md", "Try it")
}

// If the first instance exits, the tutorial's loop ends and prints the log.
func TestTutorialShowsWhyAStartFails(t *testing.T) {
	const standIns = `sleep() { wait; }
		interlok-ha() { [ $1 = run ] && echo "the cause" >&2; return 1; }
		`
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	cmd := exec.CommandContext(ctx, "bash", "-c", standIns+blocks(t, "tutorial.md", "Start a cluster")[0].text)
	cmd.Dir = t.TempDir()
	if got, err := cmd.Output(); err != nil || string(got) != "the cause\n" {
		t.Errorf("the block printed %q, with the error %v; want the log of a", got, err)
	}
}

type block struct{ language, text string }

// blocks returns the blocks of shell commands in one section of a page.
func blocks(t *testing.T, page, title string) (list []block) {
	t.Helper()
	_, section, _ := strings.Cut(read(t, "docs/"+page), "# "+title+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range regexp.MustCompile("(?s)( *)```(sh|console)(\n.*?)```").FindAllStringSubmatch(section, -1) {
		indent, language, text := m[1], m[2], m[3]
		list = append(list, block{language, strings.ReplaceAll(text, "\n"+indent, "\n")[1:]})
	}
	if len(list) == 0 {
		t.Fatalf("%s has no commands under %q", page, title)
	}
	return list
}

// shell is one bash that runs for the whole test, as in a reader's terminal.
type shell struct {
	t      *testing.T
	input  io.Writer
	output *os.File
	lines  *bufio.Scanner
	// address replaces that of the tutorial's service, whose port may be in use.
	address string
}

const patience = time.Minute

func newShell(t *testing.T) *shell {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	build := exec.Command("go", "install", "./cmd/interlok-ha")
	build.Dir, build.Env = Root(t), append(os.Environ(), "GOBIN="+dir)
	build.Stderr = os.Stderr
	check(build.Run())
	port := system.FreePort(t)

	cmd := exec.Command("bash")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(),
		"PATH="+dir+":"+os.Getenv("PATH"),
		"XDG_RUNTIME_DIR="+filepath.Join(dir, "run"),
		fmt.Sprint("INTERLOK_HA_FAILOVER_PORT=", port),
		"INTERLOK_HA_FAILOVER_DELAY=500ms", // the processor may be too busy for a shorter one
	)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	input, err := cmd.StdinPipe()
	check(err)
	output, w, err := os.Pipe()
	check(err)
	cmd.Stdout, cmd.Stderr = w, w
	check(cmd.Start())
	check(w.Close())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		_ = output.Close()
		logs, _ := filepath.Glob(filepath.Join(dir, "*", "*.log")) // the last command of a page removes them
		for _, name := range logs {
			text, _ := os.ReadFile(name)
			t.Logf("%s:\n%s", filepath.Base(name), text)
		}
	})

	address := fmt.Sprint("127.0.0.1:", system.FreePort(t))
	return &shell{t: t, input: input, output: output, lines: bufio.NewScanner(output), address: address}
}

// run returns what the commands printed, and whether the last one succeeded.
func (s *shell) run(commands string) (printed string, ok bool) {
	const end = "end of the commands: "
	if _, err := fmt.Fprintf(s.input, "%s\nprintf '\\n%s%%d\\n' $?\n", commands, end); err != nil {
		s.t.Fatal(err)
	}
	if err := s.output.SetReadDeadline(time.Now().Add(patience)); err != nil {
		s.t.Fatal(err)
	}
	for s.lines.Scan() {
		if code, ended := strings.CutPrefix(s.lines.Text(), end); ended {
			return printed, code == "0"
		}
		printed += s.lines.Text() + "\n"
	}
	s.t.Fatalf("%s\ndid not end (%v), and printed\n%s", commands, s.lines.Err(), printed)
	return "", false
}

func (s *shell) must(commands string) {
	if printed, ok := s.run(commands); !ok {
		s.t.Fatalf("%s\nfailed, and printed\n%s", commands, printed)
	}
}

// follow runs the blocks of these sections of a page.
func (s *shell) follow(page string, titles ...string) {
	for _, title := range titles {
		for _, b := range blocks(s.t, page, title) {
			if b.language == "sh" {
				s.must(strings.ReplaceAll(b.text, "127.0.0.1:8080", s.address))
			} else {
				s.console(b.text)
			}
		}
	}
}

// looks matches the commands that change nothing. A reader repeats them until the cluster has got that far.
var looks = regexp.MustCompile(`^(cat|(\./)?interlok-ha (status|history|cache (ls|in-flight)|messages (ls|show)))\b`)

// console runs each line that begins with "$ ". It must succeed, and print the lines below it, if there are any.
func (s *shell) console(text string) {
	for _, step := range strings.Split("\n"+text, "\n$ ")[1:] {
		command, shown, _ := strings.Cut(step, "\n")
		want := pattern(shown)
		for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
			printed, ok := s.run(command)
			if ok && want.MatchString(blur(printed)) {
				break
			}
			if !looks.MatchString(command) || time.Now().After(end) {
				s.t.Fatalf("%s (succeeded: %v) printed\n%s\nand the manual has\n%s", command, ok, printed, shown)
			}
		}
	}
}

// varying matches what differs between runs: numbers, and which of b and c is master.
var varying = regexp.MustCompile(`<?\d[\d.:m-]*( ?(ms|s|min|h)\b)?|\b[bc]\b`)

// settled prepares a text for varying. The first master may be a too, and the number of votes has to be exact.
var settled = strings.NewReplacer("works on a", "works on b", "3 of 3 votes", "all votes", "1 of 3 votes", "one vote")

func blur(text string) string {
	return strings.Join(strings.Fields(varying.ReplaceAllString(settled.Replace(text), "#")), " ")
}

// pattern matches the blurred output that the manual shows, in which "…" stands for any text.
func pattern(shown string) *regexp.Regexp {
	if strings.TrimSpace(shown) == "" {
		shown = "…"
	}
	quoted := regexp.QuoteMeta(blur(shown))
	return regexp.MustCompile("^" + regexp.MustCompile(" ?… ?").ReplaceAllString(quoted, ".*") + "$")
}
