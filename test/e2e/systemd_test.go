//go:build linux

package e2e

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestNotify is what a service manager hears: when the instance takes part, its role,
// and that it lives. The command hears nothing of that.
func TestNotify(t *testing.T) {
	t.Parallel()
	c := lab.New(t, lab.Fast...)
	socket := filepath.Join(c.Dir, "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	if err := l.SetReadDeadline(time.Now().Add(soon)); err != nil {
		t.Fatal(err)
	}
	hear := func(want string) {
		t.Helper()
		b := make([]byte, 4096)
		for text := ""; text != want; {
			n, err := l.Read(b)
			if err != nil {
				t.Fatalf("%v; last heard: %q, want %q", err, text, want)
			}
			text = string(b[:n])
			if strings.Contains(text, "listening") == strings.Contains(text, "READY=1") {
				t.Errorf("heard %q", text)
			}
		}
	}
	env := filepath.Join(c.Dir, "env")
	a := c.Run(lab.Run{Name: "a", Env: []string{"NOTIFY_SOCKET=" + socket, "WATCHDOG_USEC=300000", "WATCHDOG_PID=1"},
		Command: append([]string{"sh", "-c", `env >"$0"; exec "$@"`, env}, c.Worker()...)})
	hear("WATCHDOG=1\nSTATUS=master\nREADY=1")
	c.WaitSpans(1)
	if b, err := os.ReadFile(env); err != nil || strings.Contains(string(b), "NOTIFY_SOCKET") || strings.Contains(string(b), "WATCHDOG_") {
		t.Errorf("the command sees %s, %v", b, err)
	}
	b := c.Start("b", c.Worker()...)
	c.Settled(soon)
	c.Hears(b, a)
	c.Do("switchover", "--no-wait", "--instance", "a")
	hear("WATCHDOG=1\nSTATUS=slave; b is master\nREADY=1")
}
