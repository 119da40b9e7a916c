package java

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

const randomWorkflows = 8 // as in RandomAdapter.java

var seeds = flag.Int("seeds", 1, "how many random adapters each differential test tries")

// output is a publish or a response.
type output struct{ what, content, producer string }

func outputs(t *testing.T, dir string) map[output]int {
	t.Helper()
	all := map[output]int{}
	for _, l := range journal(t, dir) {
		if l.what == "published" || l.what == "answered" {
			all[output{l.what, l.message, l.where}]++
		}
	}
	return all
}

// eachSeed runs a subtest for each random adapter.
func eachSeed(t *testing.T, test func(t *testing.T, seed string)) {
	t.Helper()
	for i := range *seeds {
		seed := strconv.Itoa(i + 1)
		t.Run(seed, func(t *testing.T) { test(t, seed) })
	}
}

// waitIdle waits until the random adapter has no more messages. It looks only at the lines after the given number.
func waitIdle(t *testing.T, dir string, lines int) {
	t.Helper()
	lab.Wait(t, "all workflows are idle", 4*soon, func() bool {
		return count(journal(t, dir)[lines:], "idle") == randomWorkflows
	})
}

// withoutJar returns the outputs of a random adapter that runs without AspectJ and interlok-ha.
func withoutJar(t *testing.T, seed, twins string) map[output]int {
	t.Helper()
	dir := t.TempDir()
	command := slices.DeleteFunc(adapter(t, "RandomAdapter", dir, seed, twins), func(word string) bool {
		return strings.HasPrefix(word, "-javaagent:")
	})
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	waitIdle(t, dir, 0)
	return outputs(t, dir)
}

// TestSameOutputs checks that the jar changes no output of an adapter that has no fault.
func TestSameOutputs(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed string) {
		want := withoutJar(t, seed, "true")
		dir := t.TempDir()
		c := lab.New(t)
		c.Start("a", adapter(t, "RandomAdapter", dir, seed, "true")...)
		c.Start("b", adapter(t, "RandomAdapter", dir, seed, "true")...)
		waitIdle(t, dir, 0)
		got := outputs(t, dir)
		t.Logf("%d different outputs", len(want))
		all := maps.Clone(got)
		maps.Copy(all, want)
		for o := range all {
			if got[o] != want[o] {
				t.Errorf("%v: %d times with the jar, %d times without", o, got[o], want[o])
			}
		}
	})
}

// TestNothingMissing kills masters. No output may be missing, and each repeated publish was listed as in doubt.
func TestNothingMissing(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed string) {
		want := withoutJar(t, seed, "false")
		dir := t.TempDir()
		doubts := runWithKills(t, dir, adapter(t, "RandomAdapter", dir, seed, "false"))
		got := outputs(t, dir)
		t.Logf("%d different outputs, in doubt: %v", len(want), doubts)
		for o, n := range want {
			if got[o] < n {
				t.Errorf("%v: %d times with kills, %d times without the jar", o, got[o], n)
			}
		}
		for o, n := range got {
			if o.what == "answered" || want[o] > 1 { // each delivery is answered, and each retry publishes again
				continue
			}
			doubts[o.producer] -= n - 1
			if want[o] == 0 || n > 1 && doubts[o.producer] < 0 {
				t.Errorf("%v: %d times with kills, %d times without the jar, and not in doubt", o, n, want[o])
			}
		}
	})
}

// runWithKills runs a random adapter to its end, and kills two masters on the way. It returns how many publishes of
// each producer the successors listed as in doubt.
func runWithKills(t *testing.T, dir string, command []string) map[string]int {
	t.Helper()
	c := lab.New(t, append([]string{"failover.workload.standby=warm"}, lab.Fast...)...)
	gate := filepath.Join(dir, "wait")
	closeGate := func() {
		if err := os.WriteFile(gate, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	closeGate()
	master := c.Start("a", command...)
	master.WaitState(admin.StateMaster, soon)
	doubts, lines := map[string]int{}, 0
	for _, name := range []string{"b", "c", "d"} {
		next := c.Start(name, command...)
		next.WaitStatus("its adapter is loaded and waits", soon, func(s admin.Status) bool {
			return s.Workload != nil && s.Workload.State == "standby"
		})
		if err := os.Remove(gate); err != nil {
			t.Fatal(err)
		}
		if name == "d" {
			break
		}
		lab.Wait(t, "the adapter works", soon, func() bool { return count(journal(t, dir)[lines:], "confirmed") > 30 })
		closeGate()
		master.KillHard()
		next.WaitState(admin.StateMaster, soon)
		for _, e := range entries(t, c, name, "in-flight") {
			for _, step := range e.Doubt {
				producer, _, _ := strings.Cut(step, "#")
				doubts[producer]++
			}
		}
		master, lines = next, len(journal(t, dir))
	}
	waitIdle(t, dir, lines)
	return doubts
}

// TestProof checks each condition of the rule for leaving a publish out.
func TestProof(t *testing.T) {
	dir := t.TempDir()
	command := adapter(t, "Inherited", dir)
	c := lab.New(t, "failover.workload.restart.delay=10")
	c.Start("a", command...).WaitState(admin.StateMaster, soon)
	c.Start("b")
	lab.Wait(t, "the adapter has reported that it is idle", soon, func() bool {
		all := entries(t, c, "a", "ls")
		all = slices.DeleteFunc(all, func(e admin.CacheEntry) bool { return e.Workflow == "" })
		slices.SortFunc(all, func(a, b admin.CacheEntry) int { return cmp.Compare(b.Seq, a.Seq) })
		hasLast := slices.ContainsFunc(all, func(e admin.CacheEntry) bool {
			return e.Workflow == "file-in-stop" && !e.InFlight
		})
		return hasLast && all[0].Key == "interlok-ha-profiler/idle"
	})
	if err := os.WriteFile(filepath.Join(dir, "idle"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	lab.Wait(t, "the second run is finished", 2*soon, func() bool { return count(journal(t, dir), "idle") == 1 })
	got := map[string]int{}
	for o, n := range outputs(t, dir) {
		got[o.producer] += n
	}
	for producer, want := range map[string]int{
		"in-flight":      1,
		"just-done":      1,
		"same-jms-id":    1,
		"same-file":      1,
		"later-file":     2, // It has the name and the content of the first one.
		"pooled":         2, // parts
		"appends-by-id":  2,
		"data-by-id":     4, // the two files of a part must have the same id
		"stored-id":      4, // a service may have stored the new id
		"marker-by-id":   4,
		"after-failure":  1,
		"before-failure": 2, // the retry repeats it
		"long-ago":       2,
		"met-twice":      2,
		"other-content":  2,
		"other-publish":  2,
		"other-parts":    6,
		"unknown":        2,
		"other-file":     2,
		"appends":        2,
		"collected":      2,
		"header":         2,
		"appended":       2, // the second header has overwritten the file
		"awaited":        2,
		"named":          1,
		"metadata":       2,
		"streamed":       2,
		"response":       2,
		"jms-reply":      4,

		"same-subfolder":  1,
		"other-subfolder": 2, // The file has the name, the time and the content of the first one.
		"jms-in-stop":     1,
		"jms-before-stop": 2,
		"file-in-stop":    2, // An identical file may be sent again on purpose.
	} {
		if got[producer] != want {
			t.Errorf("%s: %d outputs in both runs, want %d", producer, got[producer], want)
		}
	}
	lab.Wait(t, "nothing is in flight", soon, func() bool { return len(entries(t, c, "a", "in-flight")) == 0 })
}
