//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// terminal is a new one, and the words that start a job in a shell on it.
func terminal(t *testing.T, job string) (typed *os.File, prefix []string) {
	t.Helper()
	typed, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = typed.Close() }) // and with it all that runs there
	if err := unix.IoctlSetPointerInt(int(typed.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(typed.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	// The shell has the terminal as its standard error too, or it would not share it.
	shell := fmt.Sprintf(`exec setsid -w -c bash -c 'set -m; %s; exit $?' bash "$@" 3>&2 <>/dev/pts/%d 2>&0`, job, n)
	return typed, []string{"env", "--default-signal=HUP", "sh", "-c", shell, "sh"} // also if the tests run under nohup
}

// waitFile waits until a file holds the text.
func waitFile(t *testing.T, file, text string) {
	t.Helper()
	lab.Wait(t, filepath.Base(file)+" holds "+text, soon, func() bool {
		b, _ := os.ReadFile(file)
		return string(b) == text
	})
}

// TestTerminal has a command read what is typed, if run is in the foreground. When
// the terminal is closed, run ends in order.
func TestTerminal(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"interrupted", "closed"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			c := lab.New(t, "failover.delay=300", "failover.retries=10")
			got := filepath.Join(c.Dir, "got")
			typed, prefix := terminal(t, `"$@" 2>&3`)
			worker := c.Worker()
			a := c.Run(lab.Run{Name: "a", Prefix: prefix, Command: append([]string{"sh", "-c", `read line </dev/tty; printf %s "$line" >"$0"; exec "$@"`, got}, worker...)})
			if _, err := typed.WriteString("a password\n"); err != nil {
				t.Fatal(err)
			}
			waitFile(t, got, "a password")
			c.WaitSpans(1)
			b := c.Start("b", worker...)
			c.Settled(soon)
			c.Hears(b, a)
			if end == "closed" {
				_ = typed.Close()
			} else if _, err := typed.WriteString("\x03"); err != nil {
				t.Fatal(err)
			}
			b.WaitState(admin.StateMaster, soon)
			b.PromotedBy("resignation")
			if code := a.Exit(soon); code != 0 && end != "closed" { // then the shell is hung up too
				t.Errorf("run exits %d, want 0", code)
			}
			c.WaitSpans(2)
			c.NoOverlap()
		})
	}
}

// TestBackgroundJob has a command that reads its standard input while run is in the
// background of a shell: what is typed is not for it.
func TestBackgroundJob(t *testing.T) {
	t.Parallel()
	c := lab.New(t, lab.Fast...)
	got := filepath.Join(c.Dir, "got")
	typed, prefix := terminal(t, `"$@" 2>&3 & trap "kill $!" HUP; cat >/dev/null; wait`)
	if _, err := typed.WriteString("a password\n"); err != nil {
		t.Fatal(err)
	}
	c.Run(lab.Run{Name: "a", Prefix: prefix, Command: append([]string{"sh", "-c", `cat >"$0"; exec "$@"`, got}, c.Worker()...)})
	c.WaitSpans(1)
	waitFile(t, got, "")
}
