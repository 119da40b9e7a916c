package flow_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestConformance makes the same demands of each language, and of each way to reach the engine.
func TestConformance(t *testing.T) {
	system.Test(t)
	t.Parallel()
	programs := map[string][]string{
		"Go":                  nil,
		"Go as command":       {os.Args[0]},
		"Python":              {"python3", "testdata/program.py"},
		"Python with asyncio": {"python3", "testdata/program.py", "async"},
	}
	var all sync.WaitGroup // they mostly wait, so the limit of t.Parallel would only cost time
	for name, command := range programs {
		all.Go(func() { t.Run(name, func(t *testing.T) { newRig(t, command).conform() }) })
	}
	all.Wait()
}

func (r *rig) conform() {
	r.results()
	r.errors()
	r.parallelSteps()
	r.branchesAndSignals()
	r.children()
	r.compensations()
	r.states()
	r.order()
	r.cancelAndRetry()
	r.orderForOperators()
	r.plannedStop()
	if r.command != nil {
		r.poison()
	}
	if slices.Contains(r.command, "async") {
		r.mistakes()
	}
	r.nextMaster()
	r.schedule()
}

func (r *rig) results() {
	r.start("plain", steps("a", "b", "a", "x/y"))
	r.expect("plain", "done >abax/y", "a#1 b#1 a#2 x%2Fy#1")
	r.start("plain", steps("c"))

	other := flowapi.Run{Workflow: "script", ID: "plain", Input: []byte(`"other"`), Compare: true}
	if err := r.engine.Start(r.t.Context(), other); admin.KindOf(err) != admin.KindDiffers {
		r.t.Errorf("a start with another input gives the error %v, want the kind differs", err)
	}

	r.expect("plain", "done >abax/y", "a#1 b#1 a#2 x%2Fy#1")

	r.setScript("relayed", steps("a"))
	relay := flowapi.Run{Workflow: "relay", ID: "relayed", Input: []byte(`"<é"`)}
	if err := r.engine.Start(r.t.Context(), relay); err != nil {
		r.t.Fatal(err)
	}
	if got := r.outcome("relay", "relayed"); got != "done <éa" {
		r.t.Errorf("a run that the program has started: %q", got)
	}

	r.on("huge", "a", func(int) reply { return reply{Result: strings.Repeat("x", flowapi.MaxValue)} })
	r.start("huge", steps("a", "b"))
	r.expect("huge", "given-up the result of the step a#1 has 262146 bytes", "a#1")
}

func (r *rig) errors() {
	r.on("flaky", "mail", func(n int) reply {
		if n < 3 {
			return reply{Error: "timeout"}
		}
		return reply{Result: "sent"}
	})
	r.start("flaky", []op{{Step: "charge"}, {Step: "mail", Else: "never"}})
	r.expect("flaky", "done >chargesent", "charge#1 mail#1 mail#1 mail#1")

	r.on("broken", "b", func(int) reply { return reply{Error: "timeout"} })
	r.start("broken", []op{{Step: "a"}, {Step: "b", Attempts: 2, Else: "never"}})
	r.expect("broken", "given-up the step b#1 has failed 2 times", "a#1 b#1 b#1")

	r.on("quits", "a", func(n int) reply { return reply{Result: "a", Quit: n == 1} })
	r.start("quits", steps("a"))
	r.expect("quits", "done >a", "a#1 a#1")

	declined := func(int) reply { return reply{Error: "declined", Permanent: true} }
	r.on("declined", "a", declined)
	r.start("declined", steps("a", "b"))
	r.expect("declined", "failed declined", "a#1")

	r.on("handled", "ship", declined) // the sleep makes the workflow meet the stored error too
	r.start("handled", []op{{Step: "ship", Else: "refund"}, {SleepMs: 1100}, {Step: "mail"}})
	r.expect("handled", "done >refundmail", "ship#1 refund#1 mail#1")
}

func (r *rig) parallelSteps() {
	awaitSlow, release := r.hold("parallel", "slow")
	r.on("parallel", "quick", func(int) reply { awaitSlow(); release(); return reply{Result: "quick"} })
	r.start("parallel", []op{{Parallel: steps("slow", "quick")}, {Step: "c"}})
	r.expect("parallel", "done >slowquickc", "")

	r.on("same", "a", func(int) reply { <-time.After(time.Second); return reply{} })
	r.start("same", []op{{Parallel: steps("a", "a")}})
	r.expect("same", "given-up two steps named a run at once", "")

	// The branches use the name b one after the other, and a replay could swap their turns.
	awaitLate, releaseLate := r.hold("shared", "late")
	r.on("shared", "early", func(int) reply { awaitLate(); return reply{} })
	r.on("shared", "last", func(int) reply { releaseLate(); return reply{} })
	r.start("shared", []op{{Parallel: []op{{Series: steps("late", "b")}, {Series: steps("early", "b", "last")}}}})
	r.expect("shared", "given-up two steps named b", "")

	awaitLong, releaseLong := r.hold("naps", "long")
	r.on("naps", "short", func(int) reply { awaitLong(); releaseLong(); return reply{} })
	nap := func(name string, ms int) op { return op{Series: []op{{Step: name}, {SleepMs: ms}}} }
	r.start("naps", []op{{Parallel: []op{nap("long", 3_600_000), nap("short", 60_000)}}})
	r.expect("naps", "given-up these could be swapped", "")

	round := op{Parallel: []op{{Series: steps("a", "a")}, {Series: steps("b", "b")}}}
	r.start("rounds", []op{round, round, {Step: "a"}})
	r.expect("rounds", "done >aabbaabba", "")
}

// A mistake with asyncio gives the run up. It neither leaves a step out, nor blocks all runs. A fork is none.
func (r *rig) mistakes() {
	for kind, says := range map[string]string{
		"forgotten": "nothing#1 was never awaited",
		"left":      "nothing#1 was never awaited",
		"deadline":  "would outlast the asyncio timeout",
		"lambda":    "is a coroutine; await it",
		"forks":     "the child exits with 0",
		"blocks":    "await wait_async() instead",
	} {
		run := flowapi.Run{Workflow: "mistake", ID: kind, Input: []byte(`"` + kind + `"`)}
		if err := r.engine.Start(r.t.Context(), run); err != nil {
			r.t.Fatal(err)
		}
		if got := r.outcome("mistake", kind); !strings.Contains(got, says) || r.called(kind) != "" {
			r.t.Errorf("%s: %q after the steps %q, want %q", kind, got, r.called(kind), says)
		}
	}
}

// A program that is asked to stop finishes its step, and begins no other. A step that waits for that run ends too.
func (r *rig) plannedStop() {
	await, release := r.hold("stopped", "b")
	r.setScript("stopped", steps("a", "b", "c"))
	relay := flowapi.Run{Workflow: "relay", ID: "stopped", Input: []byte(`">"`)}
	if err := r.engine.Start(r.t.Context(), relay); err != nil {
		r.t.Fatal(err)
	}
	await()
	stopped := make(chan struct{})
	go func() { r.stopProgram(syscall.SIGTERM); close(stopped) }()
	r.until("the program takes no further runs", func() bool { // its schedule falls silent
		before := len(r.ticks())
		<-time.After(1500 * time.Millisecond)
		return len(r.ticks()) == before
	})
	release()
	<-stopped
	if got := r.called("stopped"); got != "a#1 b#1" {
		r.t.Errorf("before the program ended: %q", got)
	}
	r.startProgram()
	r.expect("stopped", "done >abc", "a#1 b#1 c#1")
	if got := r.outcome("relay", "stopped"); got != "done >abc" {
		r.t.Errorf("the run that has waited: %q", got)
	}
}

// A run that kills its program is given up, and the one that was in progress beside it is not.
func (r *rig) poison() {
	await, release := r.hold("innocent", "a")
	r.start("innocent", steps("a"))
	await()
	r.on("poison", "b", func(int) reply { return reply{Exit: true} })
	r.start("poison", steps("a", "b"))
	r.expect("poison", "given-up has ended 5 times", "a#1 b#1 b#1 b#1 b#1 b#1")
	release()
	r.expect("innocent", "done >a", "")
}

// The program is killed, and the instance starts again with only what it has stored.
func (r *rig) nextMaster() {
	await, release := r.hold("killed", "b")
	defer release()
	awaitChanged, releaseChanged := r.hold("changed", "b")
	defer releaseChanged()
	r.start("sleeps", []op{{Step: "a"}, {SleepMs: 2000}, {Step: "b"}})
	r.start("killed", steps("a", "b", "c"))
	r.start("changed", steps("charge", "b"))
	await()
	awaitChanged()
	r.stopProgram(syscall.SIGKILL)
	r.stopInstance()
	r.setScript("changed", steps("pay", "b"))
	r.startInstance()
	r.startProgram()
	r.expect("killed", "done >abc", "a#1 b#1 b#1 c#1")
	r.expect("sleeps", "done >ab", "")
	r.expect("changed", "given-up calls the step pay#1, but not charge#1", "charge#1 b#1")
	r.expect("broken", "given-up has failed 2 times", "a#1 b#1 b#1")
	r.until("the status has the problem", func() bool {
		for _, p := range r.node.Status().Problems {
			if p.Code == "workflow" && strings.Contains(p.Text, `"script" were given up`) {
				return true
			}
		}
		return false
	})
}

// ticks returns the due times whose step has run.
func (r *rig) ticks() (due []time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(r.calls)) {
		if at, err := time.Parse(time.RFC3339, id); err == nil {
			due = append(due, at)
		}
	}
	return due
}

// Each second since the first has had its run, also while no program or no master was there.
func (r *rig) schedule() {
	now := time.Now()
	r.until("every due time has had its run", func() bool {
		due := r.ticks()
		last := due[len(due)-1]
		return last.After(now) && int(last.Sub(due[0])/time.Second) == len(due)-1
	})
}
