package workload

import (
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func prepared(t *testing.T, cfg Config, r Reign) *Process {
	t.Helper()
	system.Test(t)
	cfg.Env, cfg.Stderr = os.Environ(), os.Stderr
	p, err := Prepare(cfg, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Kill(); finish(t, p) })
	return p
}

// COMMAND gets the epoch that Begin says, if nobody knew it before, wherever the
// token has it.
func TestPrepareForAnyEpoch(t *testing.T) {
	for token, want := range map[string]string{
		"00000000000000000000-2f4100000000000000000000000000ee": "00000000000000000007-2f4100000000000000000000000000ee 00000000000000000007",
		"10000000000000000010-00000000000000000000-2f41":        "10000000000000000010-00000000000000000007-2f41 00000000000000000007",
		"": "", // the 3.3 design
	} {
		r, w := pipe(t)
		p := prepared(t, Config{Command: shell("echo $INTERLOK_HA_TOKEN $INTERLOK_HA_EPOCH"), Stdout: w}, Reign{Token: token})
		if !p.Begin(7, hour()) {
			t.Fatal("not begun")
		}
		if got := line(t, r); got != want {
			t.Errorf("token %q: COMMAND was told %q, want %q", token, got, want)
		}
	}
}

// In standby COMMAND runs for as long as it likes; from Begin on the keeper ends it
// in time.
func TestStandby(t *testing.T) {
	r, w := pipe(t)
	p := prepared(t, Config{Command: shell("sleep 60 & echo $!; wait"), Stdout: w, Standby: true}, Reign{})
	<-p.Started()
	child := number([]byte(line(t, r)))
	if !p.Runs(p.Pid()) || !p.Runs(child) || p.Runs(os.Getpid()) || p.Runs(0) {
		t.Errorf("COMMAND %d, its child %d, this process %d: %v, %v, %v", p.Pid(), child, os.Getpid(), p.Runs(p.Pid()), p.Runs(child), p.Runs(os.Getpid()))
	}
	select {
	case <-p.Bounded():
		t.Error("bounded before it was fed")
	default:
	}
	until := boottime.Now() + 200*time.Millisecond
	if !p.Begin(5, until) {
		t.Fatal("not begun")
	}
	<-p.Bounded()
	if res := finish(t, p); res.Cause != CauseExpired || boottime.Now() < until {
		t.Errorf("result = %+v, %v before its time", res, until-boottime.Now())
	}
}

// Who is stopped in standby has the same grace as any.
func TestStopInStandby(t *testing.T) {
	r, w := pipe(t)
	p := prepared(t, Config{Command: shell("trap '' TERM; echo ready; while :; do sleep 0.01; done"), Stdout: w, Standby: true}, Reign{})
	line(t, r)
	from := time.Now()
	p.Stop(100 * time.Millisecond)
	if res := finish(t, p); res.Cause != CauseStopped || res.Signal != 9 || time.Since(from) < 100*time.Millisecond {
		t.Errorf("result = %+v after %v", res, time.Since(from))
	}
}
