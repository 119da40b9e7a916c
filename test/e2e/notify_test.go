//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestRolesAreTold: the command hears of each role, the last one of a crash too, and one
// that hangs does not keep the next from being told.
func TestRolesAreTold(t *testing.T) {
	t.Parallel()
	c := lab.New(t, lab.Fast...)
	heard := func(name string) []string {
		b, _ := os.ReadFile(filepath.Join(c.Dir, name))
		return slices.Collect(strings.Lines(string(b)))
	}
	start := func(name, script string) *lab.Instance {
		return c.Run(lab.Run{Name: name, Command: []string{"sleep", "1000"}, Set: []string{
			fmt.Sprintf("failover.notify.command=sh -c '%s; echo $1 $2 $3 $4. >>%s' told", script, filepath.Join(c.Dir, name)),
		}})
	}
	expect := func(name string, want ...string) {
		t.Helper()
		for i, w := range want {
			want[i] = w + ".\n"
		}
		lab.Wait(t, fmt.Sprintf("%s is told %q", name, want), soon, func() bool { return slices.Equal(heard(name), want) })
	}
	a := start("a", "true")
	token := func(i *lab.Instance) (token string) {
		i.WaitState(admin.StateMaster, soon)
		lab.Wait(t, "a token", soon, func() bool {
			b, err := os.ReadFile(filepath.Join(c.StateDir(i.Name), "token"))
			token = strings.TrimSpace(string(b))
			return err == nil
		})
		return token
	}
	slave, first := "slave "+c.Name+" a ", fmt.Sprintf("master %s a %s", c.Name, token(a))
	expect("a", slave, first)
	// b runs for as long as the file is there: a claims, reigns and is gone meanwhile.
	b := start("b", "while test -e "+filepath.Join(c.Dir, "busy")+"; do sleep 0.05; done")
	expect("b", "slave "+c.Name+" b ")
	if err := os.WriteFile(filepath.Join(c.Dir, "busy"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	a.KillHard()
	expect("a", slave, first, "stopped "+c.Name+" a ")
	second := token(b)
	if err := os.Remove(filepath.Join(c.Dir, "busy")); err != nil {
		t.Fatal(err)
	}
	expect("b", "slave "+c.Name+" b ", fmt.Sprintf("master %s b %s", c.Name, second))
	b.Signal(syscall.SIGTERM)
	b.Exit(soon)
	if got := heard("b"); got[len(got)-1] != "stopped "+c.Name+" b .\n" {
		t.Errorf("b was told %q, want it to have ended with stopped", got)
	}
}

// A notification that hangs when the stop begins uses up its limit. The last one still has a whole limit of its own.
func TestTheLastNotificationHasItsWholeTime(t *testing.T) {
	t.Parallel()
	c := lab.New(t, lab.Fast...)
	seconds := int(workload.NotifyTimeout * 7 / 10 / time.Second)
	script := fmt.Sprintf(
		`if test $1 = stopped; then sleep %d; touch $0/done; else touch $0/hangs; sleep 60; fi`, seconds)
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(c.Dir, name))
		return err == nil
	}
	a := c.Run(lab.Run{Name: "a", Set: []string{fmt.Sprintf("failover.notify.command=sh -c '%s' %s", script, c.Dir)}})
	lab.Wait(t, "a notification hangs", soon, func() bool { return exists("hangs") })

	a.Signal(syscall.SIGTERM)
	a.Exit(soon)

	if !exists("done") {
		t.Error("the instance has exited before its last notification ended")
	}
	if a.Count("a part of this instance has not ended") > 0 {
		t.Error("the instance has given up waiting for one of its parts")
	}
}
