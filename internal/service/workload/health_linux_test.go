package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestHealthVerdicts(t *testing.T) {
	bad := errors.New("bad")
	for _, tt := range []struct {
		name   string
		checks string   // g good, b bad, h hangs until the timeout; one per second
		want   []string // when, and the verdict
	}{
		{"good", "ggg", []string{"0s true"}},
		{"bad from the start", "bbbb", []string{"2s false"}},
		{"not enough in a row", "gbbgbbg", []string{"0s true"}},
		{"falls and heals", "gbbbbgg", []string{"0s true", "3s false", "5s true"}},
		{"hangs", "ghhh", []string{"0s true", "4s false"}}, // each at its own second, the last for another
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				ctx, cancel := context.WithCancel(t.Context())
				var got []string
				i := 0
				h := newHealth(HealthConfig{Interval: time.Second, Timeout: time.Second, Failures: 3,
					OnChange: func(v Verdict) {
						if v.Healthy == (v.Reason != nil) {
							t.Errorf("healthy %v with reason %v", v.Healthy, v.Reason)
						}
						got = append(got, fmt.Sprint(time.Since(start), " ", v.Healthy))
					}},
					func(ctx context.Context) error {
						if i == len(tt.checks) {
							cancel()
							return bad
						}
						i++
						switch tt.checks[i-1] {
						case 'b':
							return bad
						case 'h':
							<-ctx.Done()
							return ctx.Err()
						}
						return nil
					})
				if err := h.Run(ctx); err != nil {
					t.Errorf("Run: %v", err)
				}
				if !slices.Equal(got, tt.want) {
					t.Errorf("verdicts %v, want %v", got, tt.want)
				}
			})
		})
	}
}

// A check that hangs in the kernel fails, does not hold up the end of Run, and is
// not joined by others; when it ends, the next one counts.
func TestHealthHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		var got []string
		n, thaw := 0, make(chan struct{})
		h := newHealth(HealthConfig{Interval: time.Second, Timeout: time.Second, Failures: 3,
			OnChange: func(v Verdict) { got = append(got, fmt.Sprint(time.Since(start), " ", v.Healthy)) }},
			func(context.Context) error {
				if n++; n%2 == 0 {
					<-thaw
				}
				return nil
			})
		ended := make(chan error)
		go func() { ended <- h.Run(ctx) }()
		time.Sleep(10*time.Second + time.Millisecond)
		synctest.Wait()
		if n != 2 {
			t.Errorf("%d checks were started, want 2: a good one and the one that hangs", n)
		}
		thaw <- struct{}{}
		time.Sleep(2 * time.Second) // the third is good, the fourth hangs again
		cancel()
		before := time.Now()
		if err := <-ended; err != nil || time.Since(before) > endTime {
			t.Errorf("Run: %v after %v", err, time.Since(before))
		}
		close(thaw)
		if want := []string{"0s true", "5s false", "11s true"}; !slices.Equal(got, want) {
			t.Errorf("verdicts %v, want %v", got, want)
		}
	})
}

// Failures of work that was just started count only when its time is over. If it
// never passed it gets twice the time next time.
func TestHealthStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var up atomic.Bool // the work is
		up.Store(true)
		var start time.Time
		var got []string
		h := newHealth(HealthConfig{Interval: time.Second, Timeout: time.Second, Failures: 3, Start: 10 * time.Second,
			OnChange: func(v Verdict) { got = append(got, fmt.Sprint(time.Since(start).Round(time.Second), " ", v.Healthy)) }},
			func(context.Context) error {
				if up.Load() {
					return nil
				}
				return errors.New("not up")
			})
		go h.Run(ctx)
		step := func(what string, runs, isUp bool, wait time.Duration, want ...string) {
			t.Helper()
			synctest.Wait()
			got, start = nil, time.Now()
			up.Store(isUp)
			h.Work(runs)
			time.Sleep(wait)
			synctest.Wait()
			if !slices.Equal(got, want) || h.Passed() != (runs && isUp) {
				t.Errorf("%s: verdicts %v, passed %v, want %v", what, got, h.Passed(), want)
			}
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if h.Passed() {
			t.Error("a check passed before the work was started")
		}
		step("it does not come up", true, false, 20*time.Second, "13s false")
		step("it was ended, and still fails", false, false, 5*time.Second)
		step("again by order, for twice the time", true, false, 30*time.Second, "23s false")
		step("it was ended", false, true, 5*time.Second, "1s true")
		step("again, for four times the time", true, false, 50*time.Second, "43s false")
		step("started again by hand, it comes up", true, true, time.Second, "0s true")
		step("crashed, and started again", true, false, 9*time.Second)
		step("and again: the time goes on", true, false, 10*time.Second, "4s false")
		step("up at once", true, true, 150*time.Millisecond, "0s true")
	})
}

// That a check passes says nothing of a workload that waits; that it still fails
// when the time of the start is over does.
func TestHealthHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var up atomic.Bool
		var got []bool
		h := newHealth(HealthConfig{Interval: time.Second, Timeout: time.Second, Failures: 3, Start: 10 * time.Second,
			OnChange: func(v Verdict) { got = append(got, v.Healthy) }},
			func(context.Context) error {
				if up.Load() {
					return nil
				}
				return errors.New("not up")
			})
		step := func(what string, tell func(), isUp bool, want ...bool) {
			t.Helper()
			up.Store(isUp)
			tell()
			time.Sleep(9 * time.Second)
			synctest.Wait()
			if !slices.Equal(got, want) || h.Passed() != (len(want) > 0 && want[len(want)-1]) {
				t.Errorf("%s: verdicts %v, passed %v, want %v", what, got, h.Passed(), want)
			}
			got = nil
		}
		h.Hold()
		go h.Run(ctx)
		step("it waits, and the check passes", func() {}, true)
		step("it works", func() { h.Work(true) }, true, true)
		step("it waits again, and the check fails", h.Hold, false)
		step("for too long", func() {}, false, false)
	})
}

// Each check ends as it should, and nothing that it started is left, be it dead.
func TestHealthCommand(t *testing.T) {
	system.Test(t)
	ctx, cancel := context.WithCancel(t.Context())
	var reaping sync.WaitGroup
	reaping.Go(func() { ReapOrphans(ctx) })
	defer reaping.Wait()
	defer cancel()
	// A process shows no environment while it loads a program, and these do little else.
	const execChains = "for i in $(seq 20); do setsid $(yes env | head -n 50) sleep 60 & done; "
	for _, tt := range []struct {
		script string
		want   string // part of the error; empty = healthy
	}{
		{"exit 0", ""},
		{"echo it is late >&2; exit 3", `exit status 3: "it is late"`},
		{": >$UP; sleep 60", "canceled"}, // once there is that file
		{"trap '' TERM; sleep 60 & : >$UP; sleep 60", "canceled"},
		{"sleep 60 & exit 0", ""}, // what it left is killed, and nobody waits for it
		{"setsid sleep 60 & exit 0", ""},
		{"timeout 60 sleep 60 & setsid setsid sleep 60 & exit 0", ""},
		{execChains + "exit 0", ""},
		{"setsid sleep 60 & : >$UP; timeout 60 sleep 60", "canceled"},
		{"echo flood; : >$UP; while :; do echo flood flood flood; done", `canceled: "flood`},
		{"kill -KILL $$", "signal: killed"},
	} {
		t.Run(tt.script, func(t *testing.T) {
			var before, after procTable // other tests may have left dead ones
			if err := before.scan(); err != nil {
				t.Fatal(err)
			}
			cfg := usualHealthConfig()
			up := filepath.Join(t.TempDir(), "up")
			cfg.Command, cfg.Env = shell(tt.script), append(os.Environ(), "UP="+up)
			check, err := newCheck(cfg)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() {
				for ctx.Err() == nil {
					if _, err := os.Stat(up); err == nil {
						cancel()
					}
					time.Sleep(time.Millisecond)
				}
			}()
			err = check(ctx)
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("check: %v, want %q", err, tt.want)
			}
			if err != nil && len(err.Error()) > 1000 {
				t.Errorf("the error has %d bytes", len(err.Error()))
			}
			left := func() (left []proc) {
				if err := after.scan(); err != nil {
					t.Fatal(err)
				}
				for _, p := range after.procs {
					if was, ok := before.find(p.pid); p.ppid == os.Getpid() && (!ok || was.start != p.start) {
						left = append(left, p)
					}
				}
				return left
			}
			for _, p := range left() {
				if !p.dead() {
					t.Errorf("a child lives: %+v", p)
				}
			}
			for deadline := time.Now().Add(patient); len(left()) > 0; time.Sleep(time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("nobody waits for: %+v", left())
				}
			}
		})
	}
}

func TestNewHealthFaults(t *testing.T) {
	if _, err := NewHealth(HealthConfig{}); err == nil || strings.Count(err.Error(), "\n") != 3 {
		t.Errorf("error = %v, want four faults", err)
	}
	cfg := usualHealthConfig()
	cfg.Command = []string{"/no/such/check"}
	if _, err := NewHealth(cfg); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("error = %v, want no such file", err)
	}
}

func TestParseStat(t *testing.T) {
	tail := " S 2 3 4 0 -1 4194304 1 2 3 4 5 6 7 8 20 0 1 0 77 9 9\n"
	want := proc{pid: 1, ppid: 2, group: 3, session: 4, state: 'S', threads: 1, start: 77}
	for _, name := range []string{"sh", "a b", "x) R 9 9 9 (", ")", ""} {
		if got, ok := parseStat(1, []byte("1 ("+name+")"+tail)); !ok || got != want {
			t.Errorf("name %q: %+v, %v", name, got, ok)
		}
	}
	for _, line := range []string{"", "1", "1 (sh)", "1 (sh) S", "1 (sh) S 2 3"} {
		if got, ok := parseStat(1, []byte(line)); ok {
			t.Errorf("%q: %+v, want none", line, got)
		}
	}
}

func TestScanAllocatesNothing(t *testing.T) {
	var table procTable
	if err := table.scan(); err != nil {
		t.Fatal(err)
	}
	if me, ok := table.find(os.Getpid()); !ok || me.ppid != os.Getppid() {
		t.Errorf("the scan shows %+v for this process", me)
	}
	table.procs = slices.Grow(table.procs, 1000) // others may start meanwhile
	if n := testing.AllocsPerRun(20, func() { _ = table.scan() }); n > 0 {
		t.Errorf("%v allocations per scan", n)
	}
}

// A process that really has no environment must not hold up each sweep.
func TestProcessWithoutEnvironment(t *testing.T) {
	for _, env := range [][]string{{}, {"A=1"}} {
		cmd := exec.Command("/bin/sh", "-c", "echo loaded; read line")
		cmd.Env = env
		in, _ := cmd.StdinPipe()
		out, _ := cmd.StdoutPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Error(err)
		}
		if got := new(procTable).mayHaveEnvironment(cmd.Process.Pid); got != (len(env) > 0) {
			t.Errorf("with the environment %q the answer is %v", env, got)
		}
		_, _ = in.Close(), cmd.Wait()
	}
}
