//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestHistory is a night of faults. An instance that was never master names each change of the
// master with its cause and its time, when all are asked, and by what it saw itself and keeps on disk.
func TestHistory(t *testing.T) {
	t.Parallel()
	const delay, retries = 200 * time.Millisecond, 8
	c := lab.New(t, "failover.delay=200", fmt.Sprint("failover.retries=", retries), "failover.health.interval=100", "failover.health.failures=1")
	w := c.Run(lab.Run{Name: "w", Set: []string{"failover.candidate=false"}})
	sick := func(name string) string { return filepath.Join(c.Dir, "sick-"+name) }
	start := func(name string) {
		c.Run(lab.Run{Name: name, Command: c.Worker(), Set: []string{"failover.health.command=test ! -e " + sick(name)}})
	}
	for _, name := range []string{"a", "b", "c"} {
		start(name)
	}
	m := c.Settled(soon)
	faults := []struct {
		cause      string
		fail, mend func()
	}{
		{admin.CauseCrash, func() { m.KillHard() }, func() { start(m.Name) }},
		{"switchover", func() { c.Do("switchover", "--no-wait", "--instance", m.Name) }, func() {}},
		{"stop", func() { m.Signal(syscall.SIGTERM); m.Exit(soon) }, func() { start(m.Name) }},
		{admin.CauseSilence, func() { m.Signal(syscall.SIGSTOP) }, func() {
			m.Signal(syscall.SIGCONT)
			m.WaitStatus("advises a longer lease", soon, func(s admin.Status) bool {
				isAboutLease := func(a admin.Finding) bool { return a.Code == admin.AdviceLeaseShort }
				return slices.ContainsFunc(s.Advice, isAboutLease)
			})
		}},
		{"drain", func() { m.Drain() }, func() { c.Do("resume", "--instance", m.Name) }},
		{"health", func() {
			if err := os.WriteFile(sick(m.Name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}, func() { os.Remove(sick(m.Name)) }},
	}
	c.Do("cache", "put", "o-17", "spoon", "--in-flight", "--instance", m.Name)
	isCopied := func() bool { return c.CLI("cache", "get", "o-17", "--instance", "w").Code == 0 }
	lab.Wait(t, "a copy of the message", soon, isCopied)
	var want []string
	var at []time.Time
	for n := range count(len(faults), 20) {
		f := faults[n%len(faults)]
		m.WaitStatus("works", soon, func(s admin.Status) bool { return len(s.Instance.Unready) == 0 })
		want, at = append(want, m.Name+" "+f.cause), append(at, time.Now())
		f.fail()
		next := c.Settled(soon, c.Others(m)...)
		f.mend()
		if c.Settled(soon) != next {
			t.Fatalf("%s was master, and is not after %q was mended", next.Name, f.cause)
		}
		m = next
	}
	want = append(want, m.Name+" "+faults[(len(want)-1)%len(faults)].cause) // why it began

	var all, own admin.History
	if err := json.Unmarshal([]byte(c.Do("history", "--instance", "w", "-o", "json")), &all); err != nil {
		t.Fatal(err)
	}
	w.Signal(syscall.SIGTERM)
	w.Exit(soon)
	file, err := os.ReadFile(filepath.Join(c.StateDir("w"), "history"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(file, &own); err != nil {
		t.Fatal(err)
	}
	if i := slices.IndexFunc(all.Changes, func(c admin.Change) bool { return strings.HasPrefix(c.What, "switchover by ") }); i < 0 || all.Changes[i].Instance+" switchover" != want[1] {
		t.Errorf("the switchover from %q is not among the changes: %+v", want[1], all.Changes)
	}
	for who, terms := range map[string][]admin.Term{"all": all.Terms, "w": own.Terms} {
		var got []string
		for i, term := range terms {
			got = append(got, term.Instance+" "+term.Cause)
			if last := i == len(terms)-1; (term.To == nil) != last || !last && terms[i+1].Epoch <= term.Epoch || last && term.Why != "" {
				t.Errorf("%s: term %d is %+v", who, i, term)
			}
			if i > 0 && term.InFlight != 1 && who == "all" {
				t.Errorf("term %d began with %d messages in flight, want 1", i, term.InFlight)
			}
			near := delay
			if term.Cause == admin.CauseSilence {
				near *= retries // a master that is cut off works until its lease ends
			}
			if term.To != nil && i < len(at) && lab.Full() && term.To.Sub(at[i]).Abs() > near { // by day the machine is busy
				t.Errorf("%s: %s ended at %v by the history, and at %v in fact", who, got[i], term.To, at[i])
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", who, got, want)
		}
	}
}

// TestHistoryOfTheService: the history says for how long the service did not work, also after that master is
// gone, and what became of the messages that it left.
func TestHistoryOfTheService(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.delay=200", "failover.retries=15", "failover.workload.standby=warm")
	c.Run(lab.Run{Name: "w", Set: []string{"failover.candidate=false"}})
	a := c.Start("a", "sleep", "600") // it never calls interlok-ha wait, so its service does not work
	c.Settled(soon)
	report := func(instance, id, phase string) {
		t.Helper()
		step := fmt.Sprintf(`{"id":%q,"kind":"workflow","step":"orders","phase":%q}`, id, phase)
		if out, err := exec.CommandContext(t.Context(), "curl", "-fsS", "-m", "20", "--unix-socket", c.Socket(instance), "-d", step, "http://instance/v1/steps").CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", step, err, out)
		}
	}
	terms := func() []admin.Term {
		var h admin.History
		if err := json.Unmarshal([]byte(c.Do("history", "--instance", "w", "-o", "json")), &h); err != nil {
			t.Fatal(err)
		}
		return h.Terms
	}
	b := c.Run(lab.Run{Name: "b", Command: []string{"sleep", "1000"}, Set: []string{"failover.workload.standby=cold"}})
	ids := []string{"done", "failed", "open", "removed"}
	for _, id := range ids {
		report("a", id, "started")
		lab.Wait(t, "a copy of "+id, soon, func() bool { return c.CLI("cache", "get", id, "--instance", "b").Code == 0 })
	}
	lab.Wait(t, "two seconds without a service", soon, func() bool { return terms()[0].IdleMs >= 2000 })
	a.KillHard()
	b.WaitState("master", soon)
	for id, phase := range map[string]string{"done": "completed", "failed": "failed"} {
		report("b", id, "started")
		report("b", id, phase)
	}
	c.Do("cache", "rm", "removed", "--instance", "b")
	lab.Wait(t, "three have ended", soon, func() bool { l := terms()[1].Left; return l.Done+l.Failed+l.Removed >= 3 })

	all := terms()
	slices.Sort(all[1].Messages)
	if want := (admin.Left{InFlight: 4, Messages: ids, Done: 1, Failed: 1, Removed: 1}); !reflect.DeepEqual(all[1].Left, want) {
		t.Errorf("b found %+v, want %+v", all[1].Left, want)
	}
	if all[1].IdleMs >= all[0].IdleMs {
		t.Errorf("idle for %d ms and %d ms; want the first term, and hardly the second", all[0].IdleMs, all[1].IdleMs)
	}
	text := c.Do("history", "--instance", "w")
	if t.Log("\n" + text); !regexp.MustCompile(`(?s)IDLE.*FOUND BY.*\nb +\d+ +4 +1 +1 +1 +\w+, `).MatchString(text) {
		t.Error("the tables lack the idle time or the messages")
	}
}

// In the 3.3 design a peer is known by its address, and signs its answer with its name.
func TestHistoryOfThe33Design(t *testing.T) {
	t.Parallel()
	c := lab.NewPings(t, false, "failover.ping.interval.seconds=200ms", "failover.instance.timeout.seconds=3")
	c.SettledLine(c.Start("a"), c.Start("b"))
	lab.Wait(t, "no instance counts as unheard", soon, func() bool {
		return strings.Contains(c.Do("history", "--instance", "a", "-o", "json"), `"unheard": []`)
	})
}

// The master counts the outcomes once in a heartbeat interval, and the handover here comes sooner.
func TestHistoryCountsMessagesThatEndJustBeforeAHandover(t *testing.T) {
	t.Parallel()
	c := lab.New(t, "failover.delay=1000", "failover.retries=3")
	c.Start("a", "sleep", "600").WaitState("master", soon)
	c.Start("b", "sleep", "600")
	c.Settled(soon)

	report := func(instance string, phases ...string) {
		t.Helper()
		var steps []admin.Step
		for _, phase := range phases {
			steps = append(steps, admin.Step{ID: "o-1", Kind: admin.StepWorkflow, Step: "orders", Phase: phase})
		}
		if _, err := apitest.Report(t.Context(), adminclient.New(c.Socket(instance)), soon, steps...); err != nil {
			t.Fatal(err)
		}
	}
	report("a", admin.StepStarted)
	isCopied := func() bool { return c.CLI("cache", "get", "o-1", "--instance", "b").Code == 0 }
	lab.Wait(t, "a copy of the message", soon, isCopied)
	c.Do("switchover", "--instance", "a")

	report("b", admin.StepStarted, admin.StepCompleted)
	c.Do("switchover", "--instance", "b")

	var h admin.History
	if err := json.Unmarshal([]byte(c.Do("history", "--instance", "b", "-o", "json")), &h); err != nil {
		t.Fatal(err)
	}
	if got := h.Terms[1].Left; got.InFlight != 1 || got.Done != 1 {
		t.Errorf("b found %+v, want one message that is done", got)
	}
}
