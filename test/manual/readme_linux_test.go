package manual

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

const readme = "../README.md" // seen from docs

// The README's Go code is the handler of the program that its commands run.
func TestReadmeShowsTheHandler(t *testing.T) {
	code := regexp.MustCompile("(?s)```go\n(.*?)```").FindStringSubmatch(read(t, "README.md"))[1]
	if !strings.HasSuffix(read(t, "examples/delivered/main.go"), "\n"+code) {
		t.Errorf("examples/delivered/main.go does not end with\n%s", code)
	}
}

// TestCommandsOfTheReadme runs the sample on three standalone nodes, and kills the master inside an effect.
func TestCommandsOfTheReadme(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)
	sh.must("unset INTERLOK_HA_FAILOVER_DELAY; export INTERLOK_HA_FAILOVER_CLUSTER=readme-$$")
	// The shell is not in the clone, so that the test writes nothing there.
	start := strings.Replace(blocks(t, readme, "Run standalone failover nodes")[0].text,
		"go build -o ", fmt.Sprintf("go -C %q build -o $PWD/", Root(t)), 1)
	sh.must(start)
	sh.follow(readme, "Inspect the replicated cache")
	sh.must("interlok-ha version") // the clean-up must leave the installed program usable for the tutorial

	// The README's settings are those of Interlok's guide. Now the guide's ehcache.xml is there too, and the master's
	// machine dies, so that not even its keeper reports anything.
	sh.must(fmt.Sprintf("mkdir try && cp %q try/ehcache.xml", Root(t)+"/config/testdata/seed-ehcache.xml"))
	sh.must(start)
	sh.console("$ cat a.log\n… shipping o-17 …\n$ interlok-ha status --instance a\n… in sync: b, c …")
	sh.must("machine=$(cat a.pid /proc/$(cat a.pid)/task/*/children)")
	// Two more heartbeats make sure that the slaves have received one that lists them as in sync.
	sh.must(`sent() { interlok-ha status --instance a | awk '$1 == "packets" { print $2 }'; }
		before=$(sent); until [ $(sent) -gt $((before + 1)) ]; do sleep 0.4; done`)
	defer sh.run("kill -9 $(cat a.pid); kill -CONT $machine; kill $(cat b.pid c.pid); wait")
	sh.must("sleep 0.4; kill -STOP $machine") // midway between two heartbeats, which leaves a busy machine some room
	died := time.Now()
	sh.must("for _ in {1..1000}; do next=$(grep -l 'shipping o-17' b.log c.log) && break; sleep 0.02; done")
	took := time.Since(died)
	t.Log("the next master worked after", took)
	if took > 5500*time.Millisecond {
		t.Error("that is more than five intervals and a half")
	}
	sh.console("$ interlok-ha cache in-flight --instance ${next%.log}\n… o-17 in-flight orders ship …")
	sh.must("! grep charging b.log c.log")
}

// The README's commands for a rehearsal end by themselves, and print what the README shows.
func TestCommandsOfTheReadmeRehearse(t *testing.T) {
	system.Test(t)
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()

	commands := strings.Replace(blocks(t, readme, "Wrap a workflow with hooks")[0].text,
		"go build -o ", fmt.Sprintf("go -C %q build -o $PWD/", Root(t)), 1)
	printed, ok := newShell(t).run("{\n" + commands + "} </dev/null")
	if !ok {
		t.Fatalf("the commands have failed, and printed\n%s", printed)
	}

	for text, want := range map[string]int{
		"charging o-17": 1, "shipping o-17": 1, "begins again": 2, "orders: 1 message rehearsed\n": 1, "WARN": 0,
	} {
		if got := strings.Count(printed, text); got != want {
			t.Errorf("the output has %q %d times, want %d times:\n%s", text, got, want, printed)
		}
	}
}

// If the first instance exits, the README's loop ends and prints the log.
func TestReadmeShowsWhyAStartFails(t *testing.T) {
	const standIns = `go() { mkdir try; }; sleep() { wait; }
		interlok-ha() { [ $1 = run ] && echo "the cause"; return 1; }
		`
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	cmd := exec.CommandContext(ctx, "bash", "-c", standIns+blocks(t, readme, "Run standalone failover nodes")[0].text)
	cmd.Dir = t.TempDir()
	if got, err := cmd.Output(); err != nil || string(got) != "the cause\n" {
		t.Errorf("the block printed %q, with the error %v; want the log of a", got, err)
	}
}

// A quiet loop would hide why it never ends, for example that another cluster has an instance of the same name.
func TestReadmeDoesNotWaitSilently(t *testing.T) {
	if loop := regexp.MustCompile(`until interlok-ha [^;]* -q\b`).FindString(read(t, "README.md")); loop != "" {
		t.Errorf("%q hides its errors", loop)
	}
}
