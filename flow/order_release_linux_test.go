package flow_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// guideSteps defines the steps that the Python examples in docs/workflows.md call. Each step appends a line to a file
// named "effects".
const guideSteps = `
import os, sys, interlok_ha
os.chdir(sys.argv[1])

def note(*words):
    with open("effects", "a") as f:
        print(*words, file=f)

@interlok_ha.step(attempts=1000, backoff=0.05)
def push(host, address):
    if os.path.exists("busy"):
        open("refused", "w").close()
        raise OSError("busy")
    note("push", address)

@interlok_ha.step
def publish(host, address): note("publish", address)

@interlok_ha.step
def book(account, cents): note(account, cents)
`

const firstRelease = `
@interlok_ha.workflow(order_by=lambda host, address: host)
def sync(host: str, address: str) -> None:
    push(host, address)
`

// guideCode returns the first Python example after a heading of the guide to workflows.
func (r *rig) guideCode(heading string) string {
	r.t.Helper()
	page, err := os.ReadFile("../docs/workflows.md")
	r.must(err)

	_, section, _ := strings.Cut(string(page), "### "+heading+"\n")
	_, code, found := strings.Cut(section, "```python\n")
	if !found {
		r.t.Fatalf("the guide has no example under %q", heading)
	}
	code, _, _ = strings.Cut(code, "```")
	return code
}

// newGuideRig returns a rig with an instance, and without a program.
func newGuideRig(t *testing.T) *rig {
	t.Helper()
	system.Test(t)
	r := &rig{t: t, dir: system.SocketDir(t), stopProgram: func(syscall.Signal) {}}
	r.startInstance()
	t.Cleanup(func() {
		r.stopProgram(syscall.SIGKILL)
		r.stopInstance()
	})
	return r
}

// deploy replaces the program by one with these workflows.
func (r *rig) deploy(workflows string) {
	r.stopProgram(syscall.SIGTERM)
	r.command = []string{"python3", "-c", guideSteps + workflows + "interlok_ha.launch().wait()", r.dir}
	r.startProgram()
}

func (r *rig) effects() string {
	text, _ := os.ReadFile(filepath.Join(r.dir, "effects")) // Without the file there are none.
	return string(text)
}

func TestOrderedWorkflowIsReleasedAsTheGuideSays(t *testing.T) {
	r := newGuideRig(t)
	busy := filepath.Join(r.dir, "busy")
	r.must(os.WriteFile(busy, nil, 0o600))
	start := func(id, host, input string) {
		r.must(r.engine.Start(t.Context(), flowapi.Run{Workflow: "sync", ID: id, OrderKey: host, Input: []byte(input)}))
	}

	r.deploy(firstRelease)
	start("u-1", "www", `{"args": ["www", "old"], "kwargs": {}}`)
	r.until("the receiver has refused the first update", func() bool {
		_, err := os.Stat(filepath.Join(r.dir, "refused"))
		return err == nil
	})

	// The order key is the host. The run u-3 for the host "mail" finishes at once, which shows that the new code works.
	// The run u-2 for "www" has to wait behind u-1, which is still retrying.
	r.deploy(r.guideCode("A workflow with order keys"))
	start("u-2", "www", `{"args": ["www", "new"], "kwargs": {"version": 2}}`)
	start("u-3", "mail", `{"args": ["mail", "other"], "kwargs": {"version": 2}}`)
	r.outcome("sync", "u-3")

	r.must(os.Remove(busy))
	r.outcome("sync", "u-2")
	if got, want := r.effects(), "publish other\npush old\npublish new\n"; got != want {
		t.Errorf("the effects are %q, want %q", got, want)
	}
}

func TestOppositeTransfersOfTheGuideEnd(t *testing.T) {
	r := newGuideRig(t)
	inputs := map[string]string{
		"t-a": `{"args": ["a", "b", 5], "kwargs": {}}`,
		"t-b": `{"args": ["b", "a", 7], "kwargs": {}}`,
	}
	for id, input := range inputs {
		r.must(r.engine.Start(t.Context(), flowapi.Run{Workflow: "transfer", ID: id, Input: []byte(input)}))
	}

	r.deploy(r.guideCode("Work on two keys"))
	for id := range inputs {
		if got := r.outcome("transfer", id); !strings.HasPrefix(got, flowapi.Done) {
			t.Errorf("the outcome of %s is %q, want done", id, got)
		}
	}
	if got := r.effects(); strings.Count(got, "\n") != 4 {
		t.Errorf("the bookings are %q, want four", got)
	}
}
