package flow_test

import (
	"bufio"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// Each example is killed after its first effect. It prints a key with each effect, and a repeated line counts once.
func TestExamplesSurviveAKill(t *testing.T) {
	system.Test(t)
	const source = "../examples/workflows/"
	built := t.TempDir() + "/"
	if out, err := exec.Command("go", "build", "-o", built, source+"...").CombinedOutput(); err != nil {
		t.Fatalf("the examples do not build: %v\n%s", err, out)
	}
	var all sync.WaitGroup
	for name, want := range map[string]string{
		"checkout": "done: bill book, ship book",
		"approval": "done: ask, escalate",
		"fanout":   "done: fetch a, fetch b, fetch c, store a, store b, store c",
		"saga":     "failed: book flight, undo flight, undo hotel",
	} {
		commands := map[string][]string{"Go": {built + name}, "Python": {"python3", source + name + "/main.py"}}
		for language, command := range commands {
			all.Go(func() {
				t.Run(name+" in "+language, func(t *testing.T) {
					if got := runExample(t, name, command); got != want {
						t.Errorf("got %q, want %q", got, want)
					}
				})
			})
		}
	}
	all.Wait()
}

func runExample(t *testing.T, name string, command []string) string {
	r := &rig{t: t, dir: system.SocketDir(t)}
	r.startInstance()
	defer r.stopInstance()
	addr := system.FreeAddr(t)
	r.command = slices.Concat(command, []string{addr})

	effects := map[string]string{}
	r.runUntilKilled(effects, func(out *bufio.Reader) { _, _ = out.Peek(1) })
	var state string
	r.runUntilKilled(effects, func(*bufio.Reader) {
		if name == "checkout" {
			r.until("the webhook is accepted", func() bool {
				resp, err := http.Post("http://"+addr+"/1", "", nil)
				return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
			})
		}
		state, _, _ = strings.Cut(r.outcome(name, "1"), " ")
	})
	return state + ": " + strings.Join(slices.Sorted(maps.Values(effects)), ", ")
}

// runUntilKilled runs the command until wait returns, and adds the effect of each line that it has printed.
func (r *rig) runUntilKilled(effects map[string]string, wait func(*bufio.Reader)) {
	cmd := exec.CommandContext(r.t.Context(), r.command[0], r.command[1:]...)
	cmd.Env = append(os.Environ(), "INTERLOK_HA_SOCKET="+r.socket(), "PYTHONPATH=../clients/python/src",
		"PYTHONDONTWRITEBYTECODE=1", "PYTHONUNBUFFERED=1")
	cmd.Stderr, cmd.SysProcAttr = r.t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	pipe, err := cmd.StdoutPipe()
	r.must(err)
	r.must(cmd.Start())
	out := bufio.NewReader(pipe)
	wait(out)
	r.must(cmd.Process.Kill())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		_, rest, _ := strings.Cut(lines.Text(), "#")
		_, effects[lines.Text()], _ = strings.Cut(rest, " ")
	}
	_ = cmd.Wait()
}
