package instance

import (
	"context"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/events"
	"github.com/interlok-ha/interlok-ha/instance/internal/steps"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/system"
	"github.com/interlok-ha/interlok-ha/workload"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "keeper" { // a keeper is this binary
		os.Exit(workload.KeeperMain(os.Args[2:], os.Environ()))
	}
	signal.Reset()
	os.Exit(m.Run())
}

// testCommand is a command of a node that has nothing else.
func testCommand(t *testing.T, argv ...string) *command {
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
	n := &Node{s: s, store: store, o: Config{Settings: s, Command: argv}, id: heartbeat.InstanceID{1}}
	n.feed, n.mirror, n.steps = events.NewFeed("test", time.Now()), new(mirror.Mirror), steps.New(steps.Config{})
	if err := n.openCache(netip.MustParseAddr("127.0.0.1")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.cache.Close() })
	if err := n.openWork(); err != nil {
		t.Fatal(err)
	}
	return n.work.(*command)
}

// failover.on.conflict=exit ends the run when another master outranks this
// one, and for no other reason.
func TestOnConflictExit(t *testing.T) {
	for _, tt := range []struct {
		set  config.OnConflict
		e    election.Event
		want bool
	}{
		{config.ConflictExit, election.Event{Type: election.EventLost, Peer: heartbeat.InstanceID{2}}, true},
		{config.ConflictExit, election.Event{Type: election.EventLost}, false},
		{config.ConflictDemote, election.Event{Type: election.EventLost, Peer: heartbeat.InstanceID{2}}, false},
	} {
		ctx, quit := context.WithCancelCause(t.Context())
		n := &Node{s: &config.Settings{Name: "a", Election: config.Election{OnConflict: tt.set}}, quit: quit}
		n.feed, n.history = events.NewFeed("a", time.Now()), &history{}
		n.observe(tt.e)
		if got := context.Cause(ctx) == ErrOutranked; got != tt.want {
			t.Errorf("%s, %+v: ends the run: %v, want %v", tt.set, tt.e, got, tt.want)
		}
		quit(nil)
	}
}

// The token file cannot be written: what is in its place goes, and it is tried
// again.
func TestTokenFileIsTriedAgain(t *testing.T) {
	w := testCommand(t, "sleep", "60")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = w.Run(ctx) }()
	defer func() { w.Abandon(); cancel(); <-ended }()

	if err := os.Mkdir(w.tokenFile, 0o700); err != nil { // no file can take its place
		t.Fatal(err)
	}
	w.Guard(election.Guard{Until: now() + time.Minute, Epoch: 1})
	w.Open(1)
	want := w.n.token(1) + "\n"
	for from := time.Now(); ; time.Sleep(time.Millisecond) {
		w.look(0)
		if b, err := os.ReadFile(w.tokenFile); err == nil && string(b) == want {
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
	w.look(heartbeat.ReasonDrained)
	<-w.Post(func() {})
	<-w.disk.Post(func() {})
	if why := w.n.localFacts(election.View{State: heartbeat.StateSlave}).Unready(); why != 0 {
		t.Errorf("it is not ready: %v", diagnose.Explain(why))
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
	if b, err := os.ReadFile(w.tokenFile); string(b) != w.n.token(2)+"\n" || w.tokenLate.Load() {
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
		b, _ := os.ReadFile(w.tokenFile)
		return string(b) == w.n.token(2)+"\n"
	})
	if st := w.Status(); st.State != "stopping" || st.PID != old {
		t.Errorf("status %+v while process %d ends", st, old)
	}
	if !w.n.ending.contains(time.Now()) {
		t.Error("a workflow that fails because of the new token counts as failed, not as interrupted")
	}
	w.proc.Load().Kill()
	until("the next command", func() bool { st := w.Status(); return st.State == "running" && st.PID != old })
	if w.n.ending.contains(time.Now()) {
		t.Error("a workflow that fails under the new token counts as interrupted")
	}
}

// A keeper that does not answer is ended, and its command with it.
func TestDeafKeeperIsEnded(t *testing.T) {
	w := testCommand(t, "sleep", "60")
	n := w.n
	var err error
	n.manager, err = failover.New(failover.Config{
		Election: election.Config{Self: n.id, Name: "test", Delay: time.Second, Retries: 5}, Work: w,
	})
	if err != nil {
		t.Fatal(err)
	}
	g := election.Guard{Until: now() + time.Minute, Epoch: 1}
	w.Guard(g)
	w.Open(1)
	<-w.Post(func() {})
	p := w.proc.Load()
	defer w.Abandon()
	<-p.Started()
	w.Guard(g)
	select {
	case <-p.Done():
		t.Fatal("one that answers is ended")
	default:
	}
	n.s.Election.Delay = 2 // next to no patience: whatever it said is too long ago
	w.Guard(g)             // the first look is not believed
	w.Guard(g)
	select {
	case <-p.Done():
	case <-time.After(20 * time.Second):
		t.Error("the keeper does not answer, and the command goes on")
	}
}

// Mastership that is lost leaves the command its fence timeout, not the time
// of a planned stop.
func TestLostIsQuick(t *testing.T) {
	w := testCommand(t, "sh", "-c", "trap '' TERM; echo ready; while :; do sleep 0.05; done")
	n := w.n
	n.s.Workload.StopTimeout, n.s.Workload.FenceTimeout = time.Minute, 50*time.Millisecond
	r, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = r.Close(), out.Close() }()
	n.o.Stdout = out
	n.manager, err = failover.New(failover.Config{
		Election: election.Config{Self: n.id, Name: "test", Delay: time.Second, Retries: 5}, Work: w,
	})
	if err != nil {
		t.Fatal(err)
	}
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
	p := w.proc.Load()
	w.Stop(false)
	select {
	case <-p.Done():
	case <-time.After(20 * time.Second):
		p.Kill()
		t.Error("the command lives on after the mastership was lost")
	}
}
