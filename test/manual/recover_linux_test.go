package manual

import (
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// packaged stands in for the package's unit, on the machines of fiveMachines.
const packaged = `declare -A pid
systemctl() {
	case $1 in
	start) start; pid[$M]=$! ;;
	stop) kill ${pid[$M]} && wait ${pid[$M]} ;;
	reload)
		local before=$(grep -c Reloaded $M/run.log)
		kill -HUP ${pid[$M]} && until [ $(grep -c Reloaded $M/run.log) -gt $before ]; do sleep 0.05; done ;;
	esac
}
ssh() { local M=$1; eval "$2"; }`

// withoutPackage turns the commands of a guide into those for machine $M.
var withoutPackage = strings.NewReplacer(
	"/var/lib/interlok-ha/orders", "$M/state",
	"/var/lib/", "$M/",
	"/etc/interlok-ha/", "$M/",
	"-o interlok-ha ", "",
	"interlok-ha join", "interlok-ha join && systemctl start",
)

// prompted matches a command with the machines on which it is typed, as in "a,b# date", and its output.
var prompted = regexp.MustCompile(`(?m)^([a-e,]+)# (.*\n(?:[^#\n]+\n)*)`)

// onMachines types each command on the machines that its prompt names.
func (s *shell) onMachines(text string) {
	steps := prompted.FindAllStringSubmatch(withoutPackage.Replace(text), -1)
	if len(steps) == 0 {
		s.t.Fatalf("no prompt names a machine in\n%s", text)
	}
	for _, step := range steps {
		for machine := range strings.SplitSeq(step[1], ",") {
			s.must("M=" + machine)
			s.console("$ " + step[2])
		}
	}
}

// TestRecover types the procedures of operating.md and recover.md on one cluster, which has to keep its entry.
func TestRecover(t *testing.T) {
	if system.Test(t); os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	t.Parallel()
	runtime.LockOSThread() // the shell dies with the thread that started it
	defer runtime.UnlockOSThread()
	sh := newShell(t)
	sh.must(fiveMachines + "\n" + packaged)
	follow := func(page, title string) {
		for _, b := range blocks(t, page, title) {
			if b.language == "sh" {
				sh.must(withoutPackage.Replace(b.text))
			} else {
				sh.onMachines(b.text)
			}
		}
	}
	const healthy = "a,b,c# interlok-ha status --exit-code\nservice works on … 3 of 3 votes …\n"
	const complete = "a,b,c# interlok-ha status --exit-code\n… 1 entry …\n"

	const peers = "192.0.2.1,192.0.2.2,192.0.2.3"
	sh.must("SITE= M=a; interlok-ha init --cluster orders --lease 1s --peers " + peers + " && systemctl start")
	sh.onMachines("b,c# interlok-ha join\n" + healthy)
	sh.must("for M in a b c; do interlok-ha is-master -q && break; done; interlok-ha cache put o-17 paid")

	sh.must("cp a/key first")
	follow("operating.md", "Change the key")
	sh.must("cmp a/key b/key && cmp a/key c/key && ! grep -qFf first a/key")
	follow("recover.md", "A state directory is damaged or lost")
	sh.onMachines(healthy + complete)
	follow("recover.md", "Fencing tokens decreased")
	sh.onMachines(healthy + complete)

	sh.must("kill -9 ${pid[a]} ${pid[b]}")
	sh.onMachines("c# interlok-ha status\n… 1 of 3 votes …\n")
	follow("recover.md", "The majority is permanently lost")
	sh.onMachines("c,d,e# interlok-ha status --exit-code\n… 1 entry …\n")
	sh.must("cat tokens && LC_ALL=C sort -uc tokens && { kill $(jobs -p); wait; rm */run.log; }")
}
