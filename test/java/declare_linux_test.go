package java

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func touch(t *testing.T, path string) {
	t.Helper()
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestDeclaredStates has a master whose start hangs until Interlok gives up, and a successor whose stop takes long.
func TestDeclaredStates(t *testing.T) {
	dir := t.TempDir()
	command, timeout := adapter(t, "Limits", dir, "slow-stop"), filepath.Join(dir, "timeout")
	c := lab.New(t, "failover.delay=100", "failover.retries=20")
	a := c.Start("a", slices.Insert(slices.Clone(command), 1, "-Dhangs.until="+timeout)...)
	a.WaitStatus("the service is down while the adapter starts", soon, func(s admin.Status) bool {
		return s.Service.State == admin.ServiceDown && strings.Contains(s.Service.Why, "the adapter has not started")
	})
	b := c.Start("b", command...)
	b.WaitState(admin.StateSlave, soon)
	c.Hears(a, b)
	touch(t, timeout)
	declares := func(state string) func(admin.Status) bool {
		return func(s admin.Status) bool { return s.Workload.Declared != nil && s.Workload.Declared.State == state }
	}
	b.WaitStatus("the slave's adapter has started", soon, declares(admin.DeclaredStarted))
	b.WaitStatus("the service works", soon, func(s admin.Status) bool { return s.Service.State == admin.ServiceWorks })
	if restarts := a.MustStatus().Workload.Restarts; restarts > 0 {
		t.Errorf("the failed start was repeated %d times", restarts)
	}
	if out := c.Do("history", "--cluster", c.Name, "--instance", "a"); !strings.Contains(out, "operationTimeout") {
		t.Errorf("the history lacks the reason:\n%s", out)
	}
	b.Signal(syscall.SIGTERM)
	b.WaitStatus("the adapter declares its stop", soon, declares(admin.DeclaredStopping))
	touch(t, filepath.Join(dir, "stopped"))
	lab.Wait(t, "what the error handler has stored is in doubt", soon, func() bool {
		return slices.Contains(inFlight(t, c, "a")["stored"].Doubt, "error-handler?")
	})
}

// TestAdvice checks what is listed of the messages that were in an adapter when it was killed.
func TestAdvice(t *testing.T) {
	command := adapter(t, "Limits", t.TempDir(), "effects")
	c := lab.New(t, "failover.profiler.payload=true", "failover.delay=100", "failover.retries=20")
	a := c.Start("a", command...)
	a.WaitState(admin.StateMaster, soon)
	b := c.Start("b")
	b.WaitState(admin.StateSlave, soon)
	lab.Wait(t, "b has the last message", soon, func() bool { return inFlight(t, c, "b")["pure"].Step == "waits" })
	a.WaitStatus("it names the workflow of the message without a name", soon, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Advice, func(f admin.Finding) bool {
			return f.Code == "unrecognised" && strings.Contains(f.Summary, "effects")
		})
	})

	a.KillHard()
	b.WaitState(admin.StateMaster, 2*soon)
	known := inFlight(t, c, "b")
	for name, want := range map[string]string{
		"connected": "check JdbcService?",
		"foreign":   "check ",
		"split":     "check split?",
		"large":     "check ",
		"pure":      "check ",
	} {
		if e := known[name]; e.Todo+" "+strings.Join(e.Doubt, ",") != want || len(e.Published) > 0 {
			t.Errorf("%s: %+v, want %q", name, e, want)
		}
	}

	for name, want := range map[string]string{
		"fixed-name":        "",
		"default-name":      "out*",
		"timed-name":        "out*",
		"unnamed":           "out*",
		"one-file/split:1":  "",
		"two-files/split:1": "data*,marker*",
		"stored-id/split:1": "data*",
	} {
		e := known[name]
		slices.Sort(e.Doubt)
		if strings.Join(e.Doubt, ",") != want || len(e.Published) == 0 {
			t.Errorf("%s: %+v, want a publish, and the doubts %q", name, e, want)
		}
	}

	got := c.Do("cache", "get", "--payload", known["pure"].Key, "--cluster", c.Name, "--instance", "b")
	if got != "pure" {
		t.Errorf("the payload is %q", got)
	}
}
