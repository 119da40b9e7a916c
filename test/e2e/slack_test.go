//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

func TestOnlyTheInstanceGetsALargerTimerSlack(t *testing.T) {
	link := filepath.Join(t.TempDir(), "a-link-with-a-long-name")
	for name, tt := range map[string]struct{ exec, inherited, want string }{
		"default":                    {"exec", "50000", "999999"},
		"operator's choice":          {"exec", "1000000", "1000000"},
		"argv[0] is another program": {"exec -a true", "50000", "50000"},
		"argv[0] has another name":   {"exec -a " + lab.Binary(), "50000", "50000"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := lab.New(t, "failover.delay=200")
			if !lab.IsRoot() {
				t.Skip("only root can read the slack of another process")
			}
			if err := os.Symlink(lab.Binary(), link); err != nil && !os.IsExist(err) {
				t.Fatal(err)
			}
			script := fmt.Sprintf(`echo %s >/proc/self/timerslack_ns && %s "$@"`, tt.inherited, tt.exec)
			a := c.Run(lab.Run{
				Name:    "a",
				Prefix:  []string{"bash", "-c", script, "bash"},
				Program: []string{link, "run"},
				Command: []string{"sleep", "600"},
			})
			a.WaitLog("Command started", 1, time.Minute)
			expect := func(pid int, file, want string) {
				got, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
				if strings.TrimSpace(string(got)) != want {
					t.Errorf("%s of %d is %q, %v; want %s", file, pid, got, err, want)
				}
			}
			expect(a.PID, "comm", "a-link-with-a-l")
			expect(a.PID, "timerslack_ns", tt.want)
			for _, pid := range c.Descendants() {
				if pid != a.Keeper() { // The keeper is a real-time process, and those have no slack.
					expect(pid, "timerslack_ns", tt.inherited)
				}
			}
		})
	}
}
