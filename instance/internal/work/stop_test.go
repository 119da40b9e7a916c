package work

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminserver"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// stubborn is a command that ends only when its keeper kills it.
type stubborn struct {
	Process
	done chan struct{}
	once sync.Once
}

func (p *stubborn) Done() <-chan struct{} { return p.done }

func (p *stubborn) Stop(grace time.Duration) {
	time.AfterFunc(grace, func() { p.once.Do(func() { close(p.done) }) })
}

func (*stubborn) Result() workload.Result {
	return workload.Result{Cause: workload.CauseStopped, TimedOut: true}
}

// obedient is a command that has ended without a kill.
type obedient struct{ Process }

func (obedient) Result() workload.Result { return workload.Result{Cause: workload.CauseStopped} }

// stubbornCommand returns a Command that runs a stubborn program. Call it in a bubble of synctest.
func stubbornCommand(t *testing.T, sets ...string) (*Command, *run) {
	t.Helper()
	s, err := config.Load(config.Source{Hostname: "test", Environ: []string{"HOME=" + t.TempDir()}, Sets: sets})
	if err != nil {
		t.Fatal(err)
	}
	sup, _ := workload.NewSupervisor(usualPolicy)
	w, began := newCommand(alone(s), sup, nil), time.Now()
	w.now = func() time.Duration { return time.Hour + time.Since(began) }
	r := &run{Process: &stubborn{done: make(chan struct{})}}
	w.activeRun.Store(r)
	return w, r
}

func declare(t *testing.T, w *Command, state string) {
	t.Helper()
	if err := w.Declare(adminserver.CommandPID, admin.Declaration{State: state}); err != nil {
		t.Fatal(err)
	}
}

func TestTimeToStop(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		name             string
		sets             []string
		renewals         int // one a second
		lost             bool
		killed, reported time.Duration
	}{
		{name: "frozen", killed: 10 * s, reported: 10 * s},
		{name: "freezes while it stops", renewals: 31, killed: 35 * s, reported: 35 * s},
		{name: "stops for ever", renewals: 400, killed: 300 * s, reported: 300 * s},
		{"the user's timeout", []string{"failover.workload.stop.timeout=20000"}, 400, false, 20 * s, 20 * s},
		{name: "no time is wanted", sets: []string{"failover.workload.stop.timeout=0"}},
		{name: "mastership is lost", renewals: 400, lost: true, killed: s / 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, r := stubbornCommand(t, tt.sets...)
				var killed, reported time.Duration
				w.cfg.TimedOut = func(_ string, after time.Duration) { reported = after }
				declare(t, w, admin.DeclaredStarted)
				began := time.Now()
				w.end(!tt.lost)
				var wg sync.WaitGroup
				wg.Go(func() {
					<-r.Done()
					killed = time.Since(began)
					w.reportKill(r)
				})
				for range tt.renewals {
					declare(t, w, admin.DeclaredStopping)
					time.Sleep(s)
				}
				wg.Wait()
				if killed != tt.killed || reported != tt.reported {
					t.Errorf("killed after %v, reported %v; want %v and %v", killed, reported, tt.killed, tt.reported)
				}
			})
		})
	}
}

// The signal follows the last step, and the command then has its whole timeout.
func TestStepsEndBeforeTheSignal(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		name               string
		step, lost, killed time.Duration
		reported           bool
	}{
		{name: "no step", killed: 10 * s},
		{name: "a short step", step: 4 * s, killed: 14 * s},
		{name: "a step that ends after the signal", step: 11 * s, killed: 20 * s},
		{name: "a step that hangs", step: time.Hour, killed: 20 * s, reported: true},
		{name: "mastership is lost meanwhile", step: time.Hour, lost: 2 * s, killed: 2*s + s/2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, r := stubbornCommand(t)
				ended, began, reported := make(chan struct{}), time.Now(), false
				time.AfterFunc(tt.step, func() { close(ended) })
				w.cfg.AwaitSteps = func() <-chan struct{} { return ended }
				w.cfg.WatchSteps = func() func() bool { return func() bool { return time.Since(began) < tt.step } }
				w.cfg.AwaitsSignal = func() bool { return false }
				w.cfg.TimedOut = func(string, time.Duration) { reported = true }
				w.end(true)
				if tt.lost > 0 {
					time.Sleep(tt.lost)
					w.Post(func() { w.end(false) })
				}
				<-r.Done()
				synctest.Wait()
				w.reportKill(&run{Process: obedient{}, stepCutOff: r.stepCutOff})
				if killed := time.Since(began); killed != tt.killed || reported != tt.reported {
					t.Errorf("killed after %v, reported %v; want %v and %v", killed, reported, tt.killed, tt.reported)
				}
			})
		})
	}
}

func TestAdviceForAStepNamesTheWaitForTheSignal(t *testing.T) {
	for _, isAwaited := range []bool{false, true} {
		w, _ := stubbornCommand(t)
		w.cfg.AwaitsSignal = func() bool { return isAwaited }

		remedy := w.remedyForStep()
		if strings.Contains(remedy, "waits for the stop signal") != isAwaited {
			t.Errorf("if the signal is awaited (%v), the remedy is %q", isAwaited, remedy)
		}
	}
}

// A command that stays after its failed start is ended. It is restarted only if nobody else could work.
func TestFailedStart(t *testing.T) {
	for hasSuccessor, want := range map[bool]workload.Action{
		true: workload.ActionResign, false: workload.ActionRestart,
	} {
		synctest.Test(t, func(t *testing.T) {
			w, r := stubbornCommand(t)
			w.cfg.HasSuccessor = func() bool { return hasSuccessor }
			declare(t, w, admin.DeclaredFailed)
			declare(t, w, admin.DeclaredStopping)
			<-r.Done()
			result := w.resultOf(r)
			if got := w.decideAfterExit(result).Action; got != want || !errors.Is(result.Err, errStartFailed) {
				t.Errorf("%v after %v, want %v", got, result, want)
			}
		})
	}
}

func TestOnlyACleanExitOfACommandThatDeclaresItsStateIsAStopOnPurpose(t *testing.T) {
	for name, c := range map[string]struct{ hasDeclared, isClean, want bool }{
		"a stop by JMX":            {true, true, true},
		"a failed start":           {true, false, false},
		"a script that daemonizes": {false, true, false},
	} {
		w := &Command{runner: &runner{cfg: &Config{}}}
		w.hasDeclared.Store(c.hasDeclared)
		w.isClean.Store(c.isClean)
		if got := w.StoppedOnPurpose(); got != c.want {
			t.Errorf("%s: stopped on purpose: %v, want %v", name, got, c.want)
		}
	}
}
