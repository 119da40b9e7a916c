package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestMain makes this test binary the program itself if it is started with a
// word that is no flag. That is so for the keeper of an instance too: one that
// ran the tests would start instances, and they keepers, without end.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		main()
		return
	}
	os.Exit(m.Run())
}

// process is a started program and what it says.
type process struct {
	t   *testing.T
	cmd *exec.Cmd

	mu    sync.Mutex // guards lines
	lines []string
	more  chan struct{} // has room for one; told of each line and of the end
	ended chan struct{}
}

func start(t *testing.T, home string, args ...string) *process {
	t.Helper()
	system.Test(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p := &process{t: t, cmd: exec.Command(self, args...), more: make(chan struct{}, 1), ended: make(chan struct{})}
	p.cmd.Env = []string{"HOME=" + home, "XDG_RUNTIME_DIR=" + home}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	p.cmd.Stdout, p.cmd.Stderr = w, w
	err = p.cmd.Start()
	_ = w.Close()
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		defer r.Close()
		for in := bufio.NewScanner(r); in.Scan(); p.ring() {
			p.mu.Lock()
			p.lines = append(p.lines, in.Text())
			p.mu.Unlock()
		}
	})
	go func() {
		_ = p.cmd.Wait()
		close(p.ended)
		p.ring()
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		<-p.ended
		wg.Wait()
		if t.Failed() {
			t.Logf("orders %s:\n%s", strings.Join(args, " "), strings.Join(p.lines, "\n"))
		}
	})
	return p
}

func (p *process) ring() {
	select {
	case p.more <- struct{}{}:
	default:
	}
}

// says waits for a line that matches.
func (p *process) says(pattern string) string {
	p.t.Helper()
	want := regexp.MustCompile(pattern)
	late := time.After(30 * time.Second)
	for {
		p.mu.Lock()
		for _, l := range p.lines {
			if want.MatchString(l) {
				p.mu.Unlock()
				return l
			}
		}
		p.mu.Unlock()
		select {
		case <-p.more:
		case <-late:
			p.t.Fatalf("no line %q", pattern)
		}
	}
}

func (p *process) count(text string) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.lines {
		n += strings.Count(l, text)
	}
	return n
}

// TestKilled runs the five processes, kills the master, and ends the next one
// in order. Each order is charged and shipped once.
func TestKilled(t *testing.T) {
	dir := system.SocketDir(t)
	const orders = 150
	source := start(t, dir, "source", "-listen", filepath.Join(dir, "source"), "-every", "4ms", "-count", fmt.Sprint(orders))
	sink := start(t, dir, "sink", "-listen", filepath.Join(dir, "sink"))
	source.says("hands out")
	sink.says("takes charges")
	port := system.FreePort(t)
	all := map[string]*process{}
	take := func(name string) {
		all[name] = start(t, dir, "work", "-name", name, "-source", filepath.Join(dir, "source"), "-sink", filepath.Join(dir, "sink"),
			"-set", "failover.interface=lo", "-set", fmt.Sprintf("failover.port=%d", port), "-set", "failover.delay=100", "-set", "failover.retries=8",
			"-set", "failover.state.dir="+filepath.Join(dir, "state-"+name))
	}
	for _, name := range []string{"a", "b", "c"} {
		take(name)
	}
	master := func() *process {
		t.Helper()
		l := source.says("^[abc] attaches")
		p := all[l[:1]]
		delete(all, l[:1])
		source.mu.Lock()
		source.lines = nil
		source.mu.Unlock()
		return p
	}
	first := master()
	sink.says("^[1-9][0-9]+ charged")
	if err := first.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	second := master()
	second.says("finds [0-9]+ messages? in flight")
	take(first.cmd.Args[3]) // the last master needs a second vote
	if err := second.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	<-second.ended
	second.says("is no longer master")
	master()

	total := sink.says(fmt.Sprintf("^%d charged, %[1]d shipped", orders))
	if !regexp.MustCompile(` [0-4] repeats`).MatchString(total) {
		t.Errorf("the kill has interrupted at most four effects, but the sink says: %s", total)
	}
}

// TestNoSource has nobody to take orders from: the cause is told, and that is no
// end of the reign.
func TestNoSource(t *testing.T) {
	dir := system.SocketDir(t)
	p := start(t, dir, "work", "-name", "a", "-source", filepath.Join(dir, "nobody"), "-sink", filepath.Join(dir, "nobody"),
		"-set", "failover.interface=lo", "-set", fmt.Sprint("failover.port=", system.FreePort(t)),
		"-set", "failover.delay=100", "-set", "failover.cluster=another", "-set", "failover.quorum=0")
	p.says("^a: the work failed: .*nobody: ")
	if n := p.count("is no longer master"); n > 0 {
		t.Errorf("it is no longer master, %d times", n)
	}
	sockets, err := filepath.Glob(filepath.Join(dir, "interlok-ha", "another*"))
	if err != nil || len(sockets) == 0 {
		t.Errorf("-set failover.cluster has no effect: %v", err)
	}
}

func TestUsage(t *testing.T) {
	for _, args := range [][]string{nil, {"rest"}, {"work"}, {"sink", "-x"}} {
		var out strings.Builder
		if err := run(t.Context(), args, &out, &out); err == nil {
			t.Errorf("%q: no error", args)
		}
	}
}
