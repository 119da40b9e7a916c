//go:build linux

package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var (
	idleFor     = flag.Duration("idle", 3*time.Second, "how long BenchmarkIdle measures")
	idleProgram = flag.String("idle-program", "", "the program that BenchmarkIdle measures in place of this tree's")
)

// BenchmarkIdle measures a master with a command and two slaves.
// Run it with -benchtime=1x; -idle=30s gives figures to quote.
func BenchmarkIdle(b *testing.B) {
	if *idleProgram != "" {
		defer lab.Use(lab.Binary())
		lab.Use(installed(b, *idleProgram))
	}

	// CI sets GOGC to speed up the compiler. If the instances inherited that variable, it would override their own
	// setting for the garbage collector.
	b.Setenv("GOGC", "") // This restores the variable afterwards.
	if err := os.Unsetenv("GOGC"); err != nil {
		b.Fatal(err)
	}

	b.Run("defaults", func(b *testing.B) { measureIdle(b) })
	b.Run("init", func(b *testing.B) { // it sends five times as many heartbeats
		measureIdle(b, "failover.delay=200", "failover.quorum=2", "failover.cache.commit=disk",
			"failover.key="+strings.Repeat("bench", 9)[:42]+"A=")
	})
}

// installed copies a program in the same way as package lab copies this tree's build, and returns the copy's path. Both
// programs have to be copied alike, because the resident memory of a process depends on how its executable file was
// written.
func installed(t testing.TB, program string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "interlok-ha")
	if out, err := exec.CommandContext(t.Context(), "install", program, path).CombinedOutput(); err != nil {
		t.Fatalf("cannot copy %s: %v\n%s", program, err, out)
	}
	return path
}

// measureIdle reports for each process its resident memory, the anonymous part of that memory, and its CPU usage.
func measureIdle(b *testing.B, settings ...string) {
	c := lab.New(b, settings...)
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name, "sleep", "1000")
	}
	m := c.Settled(20 * time.Second)
	lab.Wait(b, "the command runs", soon, func() bool { return m.MustStatus().Workload.PID > 0 })
	keeper := parent(b, m.MustStatus().Workload.PID)
	slave := c.Others(m)[0]
	slaveKeeper := slave.Keeper()
	for b.Loop() {
		// What is measured is the passing of time itself.
		pids := map[string]int{"master": m.PID, "slave": slave.PID, "keeper": keeper, "slave-keeper": slaveKeeper}
		before := map[string]time.Duration{}
		for who, pid := range pids {
			before[who] = lab.CPU(pid)
		}
		start := time.Now()
		<-time.After(*idleFor)
		took := time.Since(start)
		for who, pid := range pids {
			mib := float64(lab.RSS(pid)) / (1 << 20)
			cpu := 100 * float64(lab.CPU(pid)-before[who]) / float64(took)
			b.ReportMetric(mib, who+"-MiB")
			b.ReportMetric(float64(statusNumber(b, pid, "RssAnon"))/(1<<10), who+"-anon-MiB")
			b.ReportMetric(cpu, who+"-%cpu")
		}
	}
}

// parent is the parent of a process: of a command, its keeper.
func parent(t testing.TB, pid int) int {
	t.Helper()
	return statusNumber(t, pid, "PPid")
}

// statusNumber returns the number in a field of proc_pid_status(5). Sizes are in KiB.
func statusNumber(t testing.TB, pid int, field string) (n int) {
	t.Helper()
	status, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	if err != nil {
		t.Fatal(err)
	}

	_, rest, _ := strings.Cut(string(status), "\n"+field+":")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		t.Fatalf("cannot read %s of process %d: %v", field, pid, err)
	}
	return n
}
