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

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func serviceIsDown(s admin.Status) bool {
	return slices.ContainsFunc(s.Problems, func(p admin.Finding) bool { return p.Code == admin.ProblemServiceDown })
}

// During maintenance the service stays on its master through a failing health check and an exit of the command. A
// slave reports the outage meanwhile.
func TestMaintenanceKeepsTheService(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.delay=250", "failover.retries=10")
	sick := filepath.Join(c.Dir, "sick")
	a := c.Run(lab.Run{Name: "a", Command: []string{"sh", "-c", "trap 'exit 0' TERM; sleep 1000 & wait"}, Set: []string{
		"failover.health.command=test ! -e " + sick, "failover.health.interval=200ms",
	}})
	works := func(s admin.Status) bool {
		return s.Service.State == admin.ServiceWorks && s.Service.Instance == "a" && !serviceIsDown(s)
	}
	a.WaitStatus("the service works", soon, works)
	c.Do("maintenance", "on", "--instance", "a")
	b := c.Start("b", "sleep", "1000")
	b.WaitStatus("the service works", soon, works)

	if err := os.WriteFile(sick, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b.WaitStatus("the service is down on its master", soon, func(s admin.Status) bool {
		return serviceIsDown(s) && strings.Contains(s.Service.Why, "a is master, but its health check fails")
	})
	if err := os.Remove(sick); err != nil {
		t.Fatal(err)
	}
	b.WaitStatus("the service works again", soon, works)

	runs := func(s admin.Status) bool { return works(s) && s.Workload.PID > 0 }
	pid := a.WaitStatus("the command runs", soon, runs).Workload.PID
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	a.WaitStatus("the command runs again", soon, func(s admin.Status) bool { return runs(s) && s.Workload.PID != pid })
}

// The notification of a crash, which the keeper runs, has the same environment as the others.
func TestNotificationsHaveOneEnvironment(t *testing.T) {
	t.Parallel()
	for name, command := range map[string][]string{"with a command": {"sleep", "1000"}, "without one": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := lab.New(t, lab.Fast...)
			const script = `env | grep -v -e ^INTERLOK_HA_RUN= -e PWD= | sort >$0/new; mv $0/new $0/$1`
			a := c.Run(lab.Run{Name: "a", Command: command, Trace: true, Env: []string{"ON_CALL=ops"}, Set: []string{
				fmt.Sprintf("failover.notify.command=sh -c '%s' %s", script, c.Dir),
			}})
			environ := func(role string) string {
				var text []byte
				lab.Wait(t, "the notification "+role, soon, func() bool {
					text, _ = os.ReadFile(filepath.Join(c.Dir, role))
					return len(text) > 0
				})
				return string(text)
			}
			asMaster := environ("master")
			if command == nil {
				a.WaitLog("Keeper started", 1, soon)
			} else {
				a.WaitStatus("the command runs", soon, func(s admin.Status) bool { return s.Workload.PID > 0 })
			}
			a.KillHard()
			if afterCrash := environ("stopped"); afterCrash != asMaster || !strings.Contains(asMaster, "ON_CALL=ops") {
				t.Errorf("as master:\n%s\nafter the crash:\n%s", asMaster, afterCrash)
			}
		})
	}
}
