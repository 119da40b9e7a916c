package manual

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

const readme = "../README.md" // seen from docs

// The README's Go code is the program that its commands run.
func TestReadmeShowsTheHandler(t *testing.T) {
	code := regexp.MustCompile("(?s)```go\n(.*?)```").FindStringSubmatch(read(t, "README.md"))[1]
	if !strings.HasSuffix(read(t, "examples/delivered/main.go"), "\n"+code) {
		t.Errorf("examples/delivered/main.go does not end with\n%s", code)
	}
}

// TestCommandsOfTheReadme runs the sample on two standalone nodes, and then lets the master's machine die.
func TestCommandsOfTheReadme(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)
	sh.must("unset INTERLOK_HA_FAILOVER_DELAY; export INTERLOK_HA_FAILOVER_CLUSTER=readme-$$")
	// The shell is not in the clone, so that the test writes nothing there.
	start := strings.Replace(blocks(t, readme, "Run standalone failover nodes")[0].text,
		"go build -o ", fmt.Sprintf("go -C %q build -o $PWD/", Root(t)), 1)
	elect := func() {
		sh.must(start)
		sh.console("$ cat a.log b.log\n… o-17 has ended; error: <nil> …")
		sh.must("if grep -q charging a.log; then master=a slave=b; else master=b slave=a; fi")
	}
	elect()

	// Either instance can win, and the README shows a as the master.
	session := blocks(t, readme, "Inspect the replicated cache")[0].text
	if _, hasWon := sh.run("[ $master = b ]"); hasWon {
		swap := strings.NewReplacer("a", "b", "b", "a")
		session = regexp.MustCompile(`\b[ab]\b`).ReplaceAllStringFunc(session, swap.Replace)
	}
	sh.console(session)

	// The README's settings are those of Interlok's guide. Now the guide's ehcache.xml is there too, and the master's
	// machine dies, so that not even its keeper reports anything.
	sh.must(fmt.Sprintf("mkdir try && cp %q try/ehcache.xml", Root(t)+"/config/testdata/seed-ehcache.xml"))
	elect()
	sh.console("$ interlok-ha status --instance $master | grep \"in sync: $slave\"\n")
	sh.must("machine=\"${!master} $(cat /proc/${!master}/task/*/children)\"")

	// Further heartbeats make sure that the slave has received one that lists it as in sync.
	sh.must(`sent() { interlok-ha status --instance $master | awk '$1 == "packets" { print $2 }'; }
		before=$(sent); until [ $(sent) -gt $((before + 2)) ]; do sleep 0.4; done`)
	defer sh.run("kill -9 ${!master}; kill -CONT $machine; kill ${!slave}; wait")
	sh.must("sleep 0.4; kill -STOP $machine") // midway between two heartbeats, which leaves a busy machine some room

	died := time.Now()
	sh.must("for _ in {1..1000}; do grep -q 'o-17 has ended' $slave.log && break; sleep 0.02; done")
	took := time.Since(died)
	t.Log("the next master worked after", took)
	if took > 5500*time.Millisecond {
		t.Error("that is more than five intervals and a half")
	}
	sh.must("grep 'o-17 has ended; error: <nil>' $slave.log && ! grep 'with the key' $slave.log")
}
