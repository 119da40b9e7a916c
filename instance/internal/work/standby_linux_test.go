package work

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// running is testCommand with its goroutine. Seen waits until what the inbox holds
// is done, and returns what waits for the next term.
func running(t *testing.T, standby config.Standby, argv ...string) (w *Command, seen func() *run, stop func()) {
	w = testCommand(t, argv...)
	w.cfg.Settings.Workload.Standby = standby
	w.Guard(election.Guard{Until: now() + time.Minute, Epoch: 5})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = w.Run(ctx) }()
	stop = func() { cancel(); <-ended }
	t.Cleanup(func() { w.Abandon(); stop() })
	return w, func() *run {
		done := make(chan struct{})
		w.Post(func() { close(done) })
		<-done
		return w.standbyRun.Load()
	}, stop
}

// forgotten waits until a run has ended, and the runner knows.
func (w *Command) forgotten(t *testing.T, r *run) {
	t.Helper()
	for from := time.Now(); w.standbyRun.Load() == r || w.activeRun.Load() == r; time.Sleep(time.Millisecond) {
		if time.Since(from) > 20*time.Second {
			t.Fatal("the keeper stays")
		}
	}
	<-r.Done()
}

// A keeper waits for the next term wherever there may be one, and COMMAND starts
// under it with that term's token.
func TestReady(t *testing.T) {
	out := filepath.Join(t.TempDir(), "token")
	w, seen, stop := running(t, config.StandbyCold, "sh", "-c",
		"echo $INTERLOK_HA_TOKEN $INTERLOK_HA_EPOCH >"+out+".new; mv "+out+".new "+out+"; exec sleep 60")
	if seen() != nil {
		t.Error("one waits before it is known whether this instance may become master")
	}
	w.Maintain(announce.ReasonHealth) // that may pass
	first := seen()
	if first == nil {
		t.Fatal("none waits")
	}
	w.Maintain(announce.ReasonDrained)
	w.forgotten(t, first)
	if seen() != nil || first.Pid() != 0 {
		t.Error("one waits on a drained instance, or COMMAND ran")
	}
	w.Maintain(0)
	r := seen()
	w.Open(5)
	if seen() != nil || w.activeRun.Load() != r {
		t.Error("COMMAND runs under another keeper")
	}
	w.Maintain(0)
	if seen() != nil {
		t.Error("a second keeper waits beside the one that works")
	}
	for from := time.Now(); ; time.Sleep(time.Millisecond) {
		if b, err := os.ReadFile(out); err == nil {
			if want := w.cfg.Token(5) + " 00000000000000000005\n"; string(b) != want {
				t.Errorf("COMMAND was told %q, want %q", b, want)
			}
			break
		}
		if time.Since(from) > 10*time.Second {
			t.Fatal("COMMAND was not started")
		}
	}
	w.Stop(true)
	w.forgotten(t, r)
	w.Maintain(0)
	r = seen()
	if r == nil {
		t.Fatal("none waits after the term")
	}
	r.Kill()
	w.forgotten(t, r)
	w.Open(6)
	if seen(); w.activeRun.Load() == nil || w.activeRun.Load() == r {
		t.Fatal("COMMAND waits for a dead keeper")
	}
	<-w.activeRun.Load().Started()
	w.Stop(true)
	w.forgotten(t, w.activeRun.Load())
	w.Maintain(0)
	r = seen()
	w.Abandon()
	stop()
	select {
	case <-r.Done():
	default:
		t.Error("a keeper waits after the end")
	}
}

// In warm standby COMMAND runs before the term, and whoever belongs to it is told
// to work once the term has begun; nobody else, and nobody of an earlier run.
func TestWarmStandby(t *testing.T) {
	w, seen, _ := running(t, config.StandbyWarm, "sh", "-c", "trap '' TERM; exec sleep 60")
	wait := func(pid int) (map[string]string, error) { return w.Wait(t.Context(), pid) }
	w.Maintain(0)
	r := seen()
	<-r.Started()
	if s := w.Status(); s.State != "starting" || s.PID != r.Pid() {
		t.Errorf("status %+v before COMMAND waits", s)
	}
	if _, err := wait(os.Getpid()); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("a process that is not COMMAND's: %v", err)
	}
	type answer struct {
		env map[string]string
		err error
	}
	told := make(chan answer, 1)
	go func() { env, err := wait(r.Pid()); told <- answer{env, err} }()
	for w.Status().State != "standby" {
		time.Sleep(time.Millisecond)
	}
	w.Guard(election.Guard{Until: now() + time.Minute, Epoch: 5}) // of another master's term it is none
	seen()
	select {
	case a := <-told:
		t.Fatalf("told to work before the term: %+v", a)
	default:
	}
	w.Open(5)
	if a := <-told; a.err != nil || a.env["INTERLOK_HA_TOKEN"] != w.cfg.Token(5) ||
		!strings.HasPrefix(w.cfg.Token(5), a.env["INTERLOK_HA_EPOCH"]) {
		t.Errorf("told %+v, want the token %s", a, w.cfg.Token(5))
	}
	notCalled, _ := w.Idle()
	if s := w.Status(); s.State != "running" || s.PID != r.Pid() || notCalled {
		t.Errorf("status %+v while COMMAND works", s)
	}
	if env, err := wait(r.Pid()); err != nil || env["INTERLOK_HA_TOKEN"] != w.cfg.Token(5) {
		t.Errorf("the second time: %v, %v", env, err)
	}
	w.guard.Store(&election.Guard{Until: now(), Epoch: 5})
	if _, err := wait(r.Pid()); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("after the lease: %v", err)
	}
	w.Guard(election.Guard{Until: now() + time.Minute, Epoch: 5})
	w.Stop(true)
	if _, err := wait(r.Pid()); admin.KindOf(err) != admin.KindRefused || w.activeRun.Load() != r {
		t.Errorf("while it is being ended: %v", err)
	}
	r.Kill()
	w.forgotten(t, r)
	if _, err := wait(r.Pid()); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("after the term: %v", err)
	}
	w.Maintain(0)
	next := seen()
	if next == nil || next == r {
		t.Fatal("COMMAND is not in standby again")
	}
	if _, err := wait(r.Pid()); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("a process of the last term: %v", err)
	}
}

// A term whose COMMAND has not called wait is a problem, and a new epoch does not
// start that anew. When it ends by itself it has failed, whatever it says.
func TestWarmStandbyThatDoesNotWait(t *testing.T) {
	gate := filepath.Join(t.TempDir(), "gate")
	w, seen, _ := running(t, config.StandbyWarm, "sh", "-c", "while ! [ -e "+gate+" ]; do sleep 0.01; done")
	w.Maintain(0)
	r := seen()
	w.Open(5)
	w.Epoch(6)
	seen()
	if notCalled, _ := w.Idle(); w.activeRun.Load() != r || r.replaced || !notCalled {
		t.Errorf("wait is not called: %v, started anew: %v", notCalled, w.activeRun.Load() != r || r.replaced)
	}
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	w.forgotten(t, r)
	for from := time.Now(); w.restarts.Load() == 0; time.Sleep(time.Millisecond) {
		if time.Since(from) > 10*time.Second {
			t.Fatal("it is not started again")
		}
	}
}

// A slave cannot take over while its program is missing.
func TestProgramThatIsRemoved(t *testing.T) {
	program := filepath.Join(t.TempDir(), "service")
	install := func() error { return os.WriteFile(program, []byte("#!/bin/sh\n"), 0o700) }
	remove := func() error { return os.Remove(program) }
	w, seen, _ := running(t, config.StandbyCold, program)
	for i, change := range []func() error{install, remove, install} {
		if err := change(); err != nil {
			t.Fatal(err)
		}
		w.Maintain(0)
		waits := seen() != nil
		<-w.program.done
		if want := i == 1; !waits || w.StandbyFails() != want {
			t.Errorf("change %d: a keeper waits %v, and fails %v, want %v", i, waits, w.StandbyFails(), want)
		}
	}
}

// A directory of PATH on a network disk that does not answer makes a slave not ready, but it can still take over.
func TestSearchForProgramThatHangs(t *testing.T) {
	w, seen, _ := running(t, config.StandbyCold, "sleep", "60")
	hangs, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	w.program.find = func() error { <-hangs.Done(); return nil }
	w.Maintain(0)
	w.Post(func() { w.program.began -= 2 * startTimeout })
	w.Maintain(0)
	waiting := seen()
	if waiting == nil || !w.StandbyFails() {
		t.Fatalf("the keeper is %v, and fails %v", waiting, w.StandbyFails())
	}
	w.Open(5)
	if seen(); w.activeRun.Load() != waiting || hangs.Err() != nil {
		t.Error("the term waits for the disk")
	}
}

// What ends in standby is started again, later each time, and is no failure of a term.
func TestStandbyThatEnds(t *testing.T) {
	w, seen, _ := running(t, config.StandbyWarm, "false")
	clock := now()
	w.Post(func() { w.now = func() time.Duration { return clock } })
	for _, pause := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
		w.Maintain(0)
		r := seen()
		if r == nil {
			t.Fatalf("none waits, %v after the last", pause/2)
		}
		w.forgotten(t, r)
		w.Post(func() { clock += pause - 1 })
		w.Maintain(0)
		if seen() != nil {
			t.Errorf("started again before %v have passed", pause)
		}
		w.Post(func() { clock++ })
	}
	if w.restarts.Load() > 0 {
		t.Error("it counts as a restart")
	}
}

// What is being ended, because its instance was drained, does not work in the next
// term: another one does, and at once.
func TestWarmStandbyAfterDrain(t *testing.T) {
	w, seen, _ := running(t, config.StandbyWarm, "sh", "-c", "trap '' TERM; while :; do sleep 60; done")
	w.cfg.Settings.Workload.StopTimeout = time.Minute
	w.Maintain(0)
	r := seen()
	<-r.Started()
	w.Maintain(announce.ReasonDrained)
	w.Maintain(0)
	w.Open(5)
	seen()
	if env, err := w.Wait(t.Context(), r.Pid()); err == nil {
		t.Errorf("told %v while it is being ended", env)
	}
	w.forgotten(t, r)
}
