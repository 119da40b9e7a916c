package work

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestMain(m *testing.M) {
	signal.Reset()
	if !system.Wanted() {
		system.WaitTogether()
	}
	os.Exit(m.Run())
}

// testConfig returns a configuration with the default settings, and the store whose lock it has.
func testConfig(t *testing.T) (*Config, *failover.Store) {
	t.Helper()
	system.Test(t)
	s, err := config.Load(config.Source{Hostname: "test", Environ: []string{"HOME=" + t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	s.StateDir = t.TempDir()
	store, _, err := failover.OpenStore(s.StateDir, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	if err := workload.ForkElsewhere(); err != nil {
		t.Fatal(err)
	}
	cfg := alone(s)
	cfg.Lock = store.Lock()
	cfg.TokenFile = filepath.Join(s.StateDir, "token")
	return cfg, store
}

// testCommand is a command that has no instance around it.
func testCommand(t *testing.T, argv ...string) *Command {
	t.Helper()
	cfg, _ := testConfig(t)
	cfg.Command = argv
	return mustNew(t, cfg).(*Command)
}

// The token file cannot be written: what is in its place goes, and it is tried
// again.
func TestTokenFileIsTriedAgain(t *testing.T) {
	w := testCommand(t, "sleep", "60")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = w.Run(ctx) }()
	defer func() { w.Abandon(); cancel(); <-ended }()

	if err := os.Mkdir(w.cfg.TokenFile, 0o700); err != nil { // no file can take its place
		t.Fatal(err)
	}
	w.Guard(election.Guard{Until: now() + time.Minute, Epoch: 1})
	w.Open(1)
	want := w.cfg.Token(1) + "\n"
	for from := time.Now(); ; time.Sleep(time.Millisecond) {
		w.Maintain(0)
		if b, err := os.ReadFile(w.cfg.TokenFile); err == nil && string(b) == want {
			break
		}
		if time.Since(from) > 10*time.Second {
			t.Fatal("the token file was not written")
		}
	}
}

// A master that cannot write its token file hands over. As a slave it is ready again once the
// disk works.
func TestTokenFileOfSlave(t *testing.T) {
	w := testCommand(t, "true")
	w.tokenLate.Store(true)
	w.Maintain(announce.ReasonDrained)
	<-w.Post(func() {})
	<-w.disk.Post(func() {})
	if w.TokenLate() {
		t.Error("the token file is still late")
	}
}

// A new token that comes while the last one is still being written gets into the file too.
func TestTokenFileOnSlowDisk(t *testing.T) {
	w := testCommand(t, "true")
	answers := make(chan struct{})
	w.disk.Post(func() { <-answers })
	w.Epoch(1)
	w.Epoch(2)
	<-w.Post(func() {})
	close(answers)
	<-w.disk.Post(func() {})
	if b, err := os.ReadFile(w.cfg.TokenFile); string(b) != w.cfg.Token(2)+"\n" || w.tokenLate.Load() {
		t.Errorf("the file has %q, %v; late: %v", b, err, w.tokenLate.Load())
	}
}

// Whoever reads the new token in the file can see that the command under the
// old one is on its way out.
func TestNewTokenStopsTheCommand(t *testing.T) {
	ready := filepath.Join(t.TempDir(), "ready")
	w := testCommand(t, "sh", "-c", "trap '' TERM; : > "+ready+"; exec sleep 60")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = w.Run(ctx) }()
	defer func() { w.Abandon(); cancel(); <-ended }()
	until := func(what string, ok func() bool) {
		t.Helper()
		for from := time.Now(); !ok(); time.Sleep(time.Millisecond) {
			if time.Since(from) > 10*time.Second {
				t.Fatalf("waited for %s", what)
			}
		}
	}

	w.Guard(election.Guard{Until: now() + time.Minute, Epoch: 1})
	w.Open(1)
	until("the command", func() bool { _, err := os.Stat(ready); return err == nil && w.Status().PID > 0 })
	old := w.Status().PID
	w.Epoch(2)
	until("the new token", func() bool {
		b, _ := os.ReadFile(w.cfg.TokenFile)
		return string(b) == w.cfg.Token(2)+"\n"
	})
	if st := w.Status(); st.State != "stopping" || st.PID != old {
		t.Errorf("status %+v while process %d ends", st, old)
	}
	if !w.cfg.Ending.Contains(time.Now()) {
		t.Error("a workflow that fails because of the new token counts as failed, not as interrupted")
	}
	w.activeRun.Load().Kill()
	until("the next command", func() bool { st := w.Status(); return st.State == "running" && st.PID != old })
	if w.cfg.Ending.Contains(time.Now()) {
		t.Error("a workflow that fails under the new token counts as interrupted")
	}
}

// A keeper that does not answer is ended, and its command with it.
func TestDeafKeeperIsEnded(t *testing.T) {
	w := testCommand(t, "sleep", "60")
	g := election.Guard{Until: now() + time.Minute, Epoch: 1}
	w.Guard(g)
	w.Open(1)
	<-w.Post(func() {})
	p := w.activeRun.Load()
	defer w.Abandon()
	<-p.Started()
	w.Guard(g)
	select {
	case <-p.Done():
		t.Fatal("one that answers is ended")
	default:
	}

	freezeParent(t, p.Pid())
	w.cfg.Settings.Election.Delay = time.Millisecond
	for deadline := time.After(20 * time.Second); ; w.Guard(g) {
		select {
		case <-p.Done():
			return
		case <-deadline:
			t.Fatal("the keeper does not answer, and the command goes on")
		case <-time.After(w.cfg.Settings.Every()):
		}
	}
}

// freezeParent sends SIGSTOP to the parent of a process whose name has no spaces.
func freezeParent(t *testing.T, pid int) {
	t.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}

	var name, state string
	var parent int
	if _, err := fmt.Sscan(string(stat), &pid, &name, &state, &parent); err != nil || parent == os.Getpid() {
		t.Fatalf("process %d has no keeper: %q, %v", pid, stat, err)
	}
	if err := syscall.Kill(parent, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
}

// Mastership that is lost leaves the command its fence timeout, not the time
// of a planned stop.
func TestLostIsQuick(t *testing.T) {
	w := testCommand(t, "sh", "-c", "trap '' TERM; echo ready; while :; do sleep 0.05; done")
	w.cfg.Settings.Workload.StopTimeout, w.cfg.Settings.Workload.FenceTimeout = time.Minute, 50*time.Millisecond
	r, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = r.Close(), out.Close() }()
	w.cfg.Stdout = out
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = w.Run(ctx) }()
	defer func() { cancel(); <-ended }()

	w.Guard(election.Guard{Until: now() + time.Minute, Epoch: 1})
	w.Open(1)
	if _, err := r.Read(make([]byte, 6)); err != nil { // it ignores TERM from here on
		t.Fatal(err)
	}
	opened := make(chan struct{})
	w.Post(func() { close(opened) })
	<-opened
	p := w.activeRun.Load()
	w.Stop(false)
	select {
	case <-p.Done():
	case <-time.After(20 * time.Second):
		p.Kill()
		t.Error("the command lives on after the mastership was lost")
	}
}
