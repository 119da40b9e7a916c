//go:build linux

package e2e

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func worksOn(name string) func(admin.Status) bool {
	return func(s admin.Status) bool { return s.Service.State == admin.ServiceWorks && s.Service.Instance == name }
}

// An instance whose command was forgotten gives way to one that has it, although it is the preferred one and its
// health check passes. If it is master all the same, a witness reports the outage.
func TestForgottenCommand(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.delay=200", "failover.retries=8")
	bare := c.Run(lab.Run{Name: "bare", Set: []string{"failover.slave.position=1", "failover.health.command=true"}})
	bare.WaitStatus("it is master", soon, worksOn("bare"))
	w := c.Run(lab.Run{Name: "w", Set: []string{"failover.candidate=false"}})
	a := c.Start("a", "sleep", "1000")
	w.WaitStatus("the service has moved", soon, worksOn("a"))

	b := c.Start("b", "sleep", "1000")
	b.WaitStatus("bare stands aside", soon, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Peers, func(p admin.Peer) bool { return p.Name == "bare" && p.Position == 0 }) &&
			s.Instance.Position == 1
	})
	a.KillHard()
	w.WaitStatus("b has taken over", soon, worksOn("b"))

	b.KillHard()
	for _, p := range []*lab.Instance{bare, w} {
		p.WaitStatus("the service is down", soon, func(s admin.Status) bool {
			return serviceIsDown(s) && strings.HasPrefix(s.Service.Why, "bare is master, but")
		})
	}
}

// A slave reports a crash loop also if each restart is over before the next heartbeat.
func TestCrashLoopIsReported(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.delay=200", "failover.retries=25", "failover.workload.restart.delay=0")
	a := c.Start("a", "sleep", "1000")
	w := c.Run(lab.Run{Name: "w", Set: []string{"failover.candidate=false"}})
	pid := 0
	for range 3 {
		pid = a.WaitStatus("the command runs", soon, func(s admin.Status) bool {
			return worksOn("a")(s) && s.Workload.PID > 0 && s.Workload.PID != pid
		}).Workload.PID
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	w.WaitStatus("the crashes are a problem", soon, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p admin.Finding) bool { return p.Code == admin.ProblemFlapping })
	})
}
