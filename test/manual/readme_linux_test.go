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
	if !strings.Contains(read(t, "examples/shop/main.go"), "\n"+code) {
		t.Errorf("examples/shop/main.go does not contain\n%s", code)
	}
}

// TestCommandsOfTheReadme places an order on two standalone nodes, and repeats it after the master was killed. It then
// does the same with a master whose machine dies.
func TestCommandsOfTheReadme(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)
	sh.must("unset INTERLOK_HA_FAILOVER_DELAY; export INTERLOK_HA_FAILOVER_CLUSTER=readme-$$")
	// The shell is not in the clone, so that the test writes nothing there.
	start := strings.Replace(blocks(t, readme, "Run standalone failover nodes")[0].text,
		"go build -o ", fmt.Sprintf("go -C %q build -o $PWD/", Root(t)), 1)
	start = strings.ReplaceAll(start, "127.0.0.1:8080", sh.address)
	placeOrder := func() (receipt string) {
		printed, _ := sh.run(start)
		receipt = regexp.MustCompile(`receipt-\w+`).FindString(printed)
		if receipt == "" {
			t.Fatalf("the commands printed no receipt:\n%s", printed)
		}
		return receipt
	}
	wantSameReceipt := func(receipt string) {
		sh.must(fmt.Sprintf(`[ "$(order)" = %s ] && ! grep 'with the key' b.log`, receipt))
	}

	receipt := placeOrder()
	session, cleanUp, _ := strings.Cut(blocks(t, readme, "Inspect the replicated cache")[0].text, "$ kill $b")
	sh.must("disown $a") // Otherwise the shell's notice of the kill would be among the output.
	sh.console(session)
	wantSameReceipt(receipt)
	sh.must("kill $b" + cleanUp)

	// The README's settings are those of Interlok's guide. Now the guide's ehcache.xml is there too, and the master's
	// machine dies, so that not even its keeper reports anything.
	sh.must(fmt.Sprintf("mkdir try && cp %q try/ehcache.xml", Root(t)+"/config/testdata/seed-ehcache.xml"))
	receipt = placeOrder()
	sh.console("$ interlok-ha status --instance a | grep 'in sync: b'\n")
	sh.must(`machine="$a $(cat /proc/$a/task/*/children)"`)

	// Further heartbeats make sure that the slave has received one that lists it as in sync.
	sh.must(`sent() { interlok-ha status --instance a | awk '$1 == "packets" { print $2 }'; }
		before=$(sent); until [ $(sent) -gt $((before + 2)) ]; do sleep 0.4; done`)
	defer sh.run("kill $b; wait")
	sh.must("sleep 0.4; kill -STOP $machine") // midway between two heartbeats, which leaves a busy machine some room

	died := time.Now()
	sh.must("for _ in {1..1000}; do grep -q 'Command started' b.log && break; sleep 0.02; done")
	took := time.Since(died)
	t.Log("the next master started the service after", took)
	if took > 5500*time.Millisecond {
		t.Error("that is more than five intervals and a half")
	}

	// On one machine, the former master's service has to free the port.
	sh.must("kill -9 $a; kill -CONT $machine; wait $a; true")
	wantSameReceipt(receipt)
}
