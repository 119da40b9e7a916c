//go:build linux

package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/units"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// Release 0.6.0 ignores the notice that a successor is being fenced, and the fields gaps and manualStop.
func TestPauseBesideRelease060(t *testing.T) {
	old, now := programOf(t, release060), lab.Binary()
	t.Parallel()
	dir := t.TempDir()
	key, fence := filepath.Join(dir, "key"), filepath.Join(dir, "fence")
	lab.Do(t, dir, now, "keygen", "--out", key)
	check(os.WriteFile(fence, []byte("exec sleep 600\n"), 0o600))
	f := newFleet(t, 2, "failover.key.file="+key, "failover.fence.command=/bin/sh "+fence)
	f.start(old, "a")
	f.start(now, "b")
	f.running["w"] = f.Run(lab.Run{Name: "w", Set: []string{"failover.candidate=false"}})
	f.awaitSync()
	f.do("b", "switchover", "--to", "a")
	f.awaitSync()

	a, b := f.running["a"], f.running["b"]
	a.Signal(syscall.SIGSTOP)
	b.WaitLog("Fencing the previous master", 1, time.Minute)
	a.Signal(syscall.SIGCONT)
	b.WaitStatus("advises a longer lease", time.Minute, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Advice, func(a admin.Finding) bool { return a.Code == admin.AdviceLeaseShort })
	})
	f.awaitSync()

	lab.Wait(t, "b refuses the request of a", time.Minute, func() bool {
		if f.CLI("switchover", "--to", "a", "--instance", "a", "--timeout", "1s").Code == 0 {
			t.Fatal("a has taken over while its fence command runs")
		}
		return b.Count("Hand-over failed") > 0
	})
	if master := f.master(); master != "b" {
		t.Fatalf("after the notice %s is master, want b", master)
	}

	b.Signal(syscall.SIGTERM)
	b.Exit(time.Minute)
	stop := units.ManualStop{Unit: "nginx.service", Instance: "b", Time: time.Now()}
	jobs := must(json.Marshal(units.Jobs{Running: []string{"backup.service"}, ManualStop: stop}))
	check(os.WriteFile(filepath.Join(f.StateDir("b"), units.JobsFile), jobs, 0o600))
	f.start(old, "b")
	f.running["b"].WaitStatus("answers", time.Minute, func(admin.Status) bool { return true })
	history := f.do("b", "history", "-o", "json")
	for _, want := range []string{"ended the term of a", "cut off: backup.service"} {
		if !strings.Contains(history, want) {
			t.Errorf("with 0.6.0 the history lacks %q:\n%s", want, history)
		}
	}
}
