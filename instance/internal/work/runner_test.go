package work

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

var seeds = flag.Uint64("seeds", effort.Count[uint64](10, 60), "random schedules of TestOneCommandRuns")

// longStart is more than a start of COMMAND takes in the tests below, with the
// end of the one before it and what its hooks told.
const longStart = 500 * time.Millisecond

// While an instance is master for longer than a start takes, exactly one command
// runs, or the log says why not: whatever is renewed late, ends, or is given up.
func TestOneCommandRuns(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("commands need Linux")
	}
	dir := t.TempDir()
	store, _, err := failover.OpenStore(dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	for seed := range *seeds {
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { oneCommandRuns(t, store, seed) })
		}) {
			return
		}
	}
}

func oneCommandRuns(t *testing.T, store *failover.Store, seed uint64) {
	began := time.Now()
	clock := func() time.Duration { return time.Hour + time.Since(began) }
	s := &config.Settings{Name: "a"}
	s.Election.Delay, s.Election.Retries = 200*time.Millisecond, 5
	s.Workload = config.Workload{
		Restart:      config.Restart(workload.RestartAlways),
		RestartDelay: 100 * time.Millisecond,
		RestartLimit: 3,
		Window:       5 * time.Second,
		StopTimeout:  time.Second,
		FenceTimeout: 100 * time.Millisecond,
	}
	if seed%2 == 1 {
		s.Workload.Standby = config.StandbyWarm
	}
	var log lastLine
	var manager *failover.Manager
	cfg := alone(s)
	cfg.Command = []string{"serve"}
	cfg.Lock = store.Lock()
	cfg.Log = zerolog.New(&log)
	cfg.Stopped = func() { manager.WorkStopped() }
	cfg.Tell = func(in election.Input) { _ = manager.Tell(in) }
	cfg.GiveUp = func(why string, cause election.Cause) {
		go cfg.Tell(election.Handover{NoClaimFor: s.Down(), Reason: why, Cause: cause})
	}
	w := mustNew(t, cfg).(*Command)
	w.now = clock
	host := &fakeHost{t: t, rnd: rand.New(rand.NewPCG(seed, 1)), clock: clock, forks: make(chan struct{})}
	w.launch = host.launch
	sender := &stallingSender{}
	manager, err := failover.New(failover.Config{
		Election: election.Config{
			Self:      cfg.ID,
			Node:      heartbeat.NodeID{1},
			Name:      "a",
			Delay:     s.Election.Delay,
			Retries:   s.Election.Retries,
			Candidate: true,
			Votes:     1,
			Seed:      seed,
		},
		Sender: sender,
		Saver:  noDisk{},
		Work:   w,
		Now:    clock,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = w.Run(ctx) })
	managed, leave := context.WithCancel(context.Background())
	atOnce := make(chan struct{})
	wg.Go(func() { _ = manager.Run(managed, atOnce); w.Abandon(); stop() })

	rnd := rand.New(rand.NewPCG(seed, 2))
	tell := func(in election.Input) { _ = manager.Tell(in) }
	idle := time.Duration(0) // for how long it was seen to be master while no command ran
	for range 60 {
		if t.Failed() {
			break
		}
		w.Maintain(0)
		wg.Go(func() { // any process may ask at any time
			if _, err := w.Wait(ctx, 1); err == nil && (!w.guard.Load().Open(clock()) || host.living() != 1) {
				t.Errorf("told to work with %d commands, guard %+v", host.living(), w.guard.Load())
			}
		})
		switch rnd.IntN(12) {
		case 0, 1, 2: // around the lease of 800 ms
			sender.stall.Store(int64(time.Duration(rnd.IntN(1200)) * time.Millisecond))
		case 3:
			tell(election.Reigned{Epoch: manager.Guard().Epoch() + 1 + rnd.Uint64N(3)})
		case 4, 5:
			host.endOne(workload.Result{Cause: workload.CauseExited, Code: rnd.IntN(2)})
		case 6:
			host.endOne(workload.Result{Cause: workload.CauseKeeperLost, Code: 137})
		case 7:
			host.deafen()
		case 8:
			host.refuse.Store(true)
		case 9:
			tell(election.Drain{})
			tell(election.Resume{})
		}
		for range 1 + rnd.IntN(40) {
			const look = 50 * time.Millisecond
			time.Sleep(look)
			v, err := manager.View()
			if err != nil {
				t.Error(err)
			}
			state := w.Status().State
			if v.State != heartbeat.StateMaster || !manager.Guard().Open() || host.living() == 1 ||
				state == "waiting" && log.says("starting it again") {
				idle = 0
				continue
			}
			if idle += look; idle > longStart {
				t.Errorf("master for %v without a command, which is %s; the last line of the log: %s", idle, state,
					log.String())
				break
			}
		}
	}
	switch rnd.IntN(3) {
	case 0:
		close(atOnce)
	case 1: // while a command is being started
		host.endOne(workload.Result{Cause: workload.CauseExited})
		select {
		case <-host.forks:
		case <-time.After(time.Minute):
		}
		close(atOnce)
	}
	leave()
	wg.Wait()
	if host.living() > 0 {
		t.Error("a command outlives the run")
	}
}

// noTask only notes when it begins.
type noTask struct{ begun []time.Time }

func (t *noTask) begin()       { t.begun = append(t.begun, time.Now()) }
func (*noTask) end(bool)       {}
func (*noTask) stopped()       {}
func (*noTask) String() string { return "command" }

// Neither the restart that a term left behind nor a renewal of the guard cuts short the
// delay of a restart.
func TestRestartDelayOfANewTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sup, err := workload.NewSupervisor(usualPolicy) // 1 s, then 2 s
		if err != nil {
			t.Fatal(err)
		}
		task := new(noTask)
		r := newRunner(alone(nil), sup, task)
		began := time.Now()
		r.now = func() time.Duration { return time.Since(began) }
		r.Guard(election.Guard{Epoch: 1, Until: time.Hour})
		for epoch := range uint64(2) {
			r.Open(epoch)
			r.Post(func() { r.ended(workload.Result{Cause: workload.CauseExited, Code: 1}, "code 1", nil) })
			if epoch == 0 {
				r.Stop(true)
			}
		}
		for renewal := range time.Duration(30) {
			r.Guard(election.Guard{Epoch: 1, Until: time.Hour + renewal})
			time.Sleep(time.Second / 10)
		}
		synctest.Wait()
		if len(task.begun) != 3 || task.begun[2].Sub(task.begun[1]) != 2*time.Second {
			t.Errorf("begun at %v, want the last one 2 s after the second", task.begun)
		}
		if exit := r.status(nil, 0).LastExit; exit == nil || exit.Result != "code 1" {
			t.Errorf("the last exit is %+v", exit)
		}
	})
}

// What was to be started when the run is ended at once is not started any more.
func TestNothingStartsAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		task := new(noTask)
		r := newRunner(alone(nil), nil, task)
		r.Guard(election.Guard{Epoch: 1, Until: now() + time.Hour})
		r.Post(func() { time.Sleep(time.Second) }) // a floating address is being added, say
		r.Open(1)
		if !r.forbidStarts() || len(task.begun) > 0 {
			t.Errorf("begun at %v", task.begun)
		}
	})
}

// lastLine is a log that keeps its last warning.
type lastLine struct{ line atomic.Value }

func (l *lastLine) Write(b []byte) (int, error) {
	if strings.Contains(string(b), `"warn"`) || strings.Contains(string(b), `"error"`) {
		l.line.Store(string(b))
	}
	return len(b), nil
}

func (l *lastLine) String() string {
	line, _ := l.line.Load().(string)
	return line
}

func (l *lastLine) says(text string) bool { return strings.Contains(l.String(), text) }

type noDisk struct{}

func (noDisk) Save(election.State) error { return nil }

// stallingSender delivers at once; its caller goes on only after the stall, once.
type stallingSender struct{ stall atomic.Int64 }

func (s *stallingSender) Send(*heartbeat.Packet) error {
	time.Sleep(time.Duration(s.stall.Swap(0)))
	return nil
}

func (s *stallingSender) SendTo(p *heartbeat.Packet, _ netip.AddrPort) error { return s.Send(p) }

// fakeHost runs commands that do nothing, under keepers that keep their word.
type fakeHost struct {
	t      *testing.T
	clock  func() time.Duration
	refuse atomic.Bool   // the next start
	forks  chan struct{} // somebody waits for a start to begin

	mu   sync.Mutex // guards the rest, and the fields of its processes
	rnd  *rand.Rand
	runs []*fakeProcess // that live
}

type fakeProcess struct {
	host          *fakeHost
	started, done chan struct{}
	begun, deaf   bool
	until, echo   time.Duration
	result        workload.Result
	wake          chan struct{}
}

func (h *fakeHost) launch(workload.Config, workload.Reign) (Process, error) {
	if h.refuse.Swap(false) {
		return nil, fmt.Errorf("fork: out of memory")
	}
	h.mu.Lock()
	forks := h.some(50 * time.Millisecond)
	h.mu.Unlock()
	select {
	case h.forks <- struct{}{}:
	default:
	}
	time.Sleep(forks)
	return &fakeProcess{
		host:    h,
		started: make(chan struct{}),
		done:    make(chan struct{}),
		wake:    make(chan struct{}, 1),
		echo:    h.clock(),
	}, nil
}

func (h *fakeHost) some(d time.Duration) time.Duration {
	return time.Duration(h.rnd.Int64N(int64(d)))
}

func (h *fakeHost) living() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.runs)
}

func (h *fakeHost) endOne(r workload.Result) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.runs) > 0 {
		h.runs[0].end(r)
	}
}

func (h *fakeHost) deafen() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.runs) > 0 {
		h.runs[0].deaf = true
	}
}

// end has the process end with that result; the first one counts.
func (p *fakeProcess) end(r workload.Result) {
	if p.result.Cause == 0 {
		p.result = r
		if !p.begun {
			close(p.done)
		}
	}
	p.stir()
}

func (p *fakeProcess) stir() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *fakeProcess) Begin(_ uint64, until time.Duration) bool {
	h := p.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if p.result.Cause != 0 {
		return false
	}
	p.begun, p.until, p.echo = true, until, h.clock()
	h.runs = append(h.runs, p)
	if len(h.runs) > 1 {
		h.t.Errorf("%d commands run at once", len(h.runs))
	}
	startTime := h.some(100 * time.Millisecond)
	go func() {
		time.Sleep(startTime)
		close(p.started)
		p.live()
	}()
	return true
}

// live is the keeper: it ends the command at its deadline, if nothing does before.
func (p *fakeProcess) live() {
	h := p.host
	for {
		h.mu.Lock()
		if p.result.Cause == 0 && h.clock() >= p.until {
			p.result = workload.Result{Cause: workload.CauseExpired, Code: 137, Signal: 9}
		}
		left, over, dying := p.until-h.clock(), p.result.Cause != 0, h.some(10*time.Millisecond)
		h.mu.Unlock()
		if over {
			time.Sleep(dying)
			h.mu.Lock()
			h.runs = nil // there never is a second one
			h.mu.Unlock()
			close(p.done)
			return
		}
		select {
		case <-p.wake:
		case <-time.After(left):
		}
	}
}

func (p *fakeProcess) Feed(_ uint64, until time.Duration) bool {
	p.host.mu.Lock()
	defer p.host.mu.Unlock()
	if !p.deaf {
		p.until, p.echo = max(p.until, until), p.host.clock()
	}
	return true
}

func (p *fakeProcess) Stop(grace time.Duration) {
	p.host.mu.Lock()
	grace = p.host.some(grace)
	p.host.mu.Unlock()
	time.AfterFunc(grace, func() { p.endBy(workload.CauseStopped) })
}

func (p *fakeProcess) Kill() { p.endBy(workload.CauseKilled) }

func (p *fakeProcess) endBy(c workload.Cause) {
	p.host.mu.Lock()
	defer p.host.mu.Unlock()
	p.end(workload.Result{Cause: c, Code: 137, Signal: 9})
}

func (p *fakeProcess) LastEcho() time.Duration {
	p.host.mu.Lock()
	defer p.host.mu.Unlock()
	return p.echo
}

func (p *fakeProcess) Started() <-chan struct{} { return p.started }
func (p *fakeProcess) Bounded() <-chan struct{} { return p.started }
func (p *fakeProcess) Runs(int) bool            { return true }
func (p *fakeProcess) Done() <-chan struct{}    { return p.done }
func (p *fakeProcess) Result() workload.Result  { return p.result }
func (p *fakeProcess) Pid() int                 { return 1 }
func (p *fakeProcess) Signal(syscall.Signal)    {}

// stuckProcess hangs in the kernel.
type stuckProcess struct{ Process }

func (stuckProcess) Stop(time.Duration)    {}
func (stuckProcess) Kill()                 {}
func (stuckProcess) Done() <-chan struct{} { return nil }

// An instance whose command cannot be killed leaves, and says so, be it in standby.
func TestLeavesWhatHangs(t *testing.T) {
	for _, standby := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newCommand(alone(&config.Settings{Workload: config.Workload{StopTimeout: time.Second}}), nil, nil)
			r := &run{Process: stuckProcess{}}
			if w.activeRun.Store(r); standby {
				w.activeRun.Store(nil)
				w.standbyRun.Store(r)
			}
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- w.Run(ctx) }()
			start := time.Now()
			if w.Abandon() {
				t.Error("it says that the command has ended")
			}
			if took := time.Since(start); took > w.cfg.Settings.Workload.StopTimeout+abandonTimeout {
				t.Errorf("standby %v: waited for %v", standby, took)
			}
			cancel()
			<-ended
		})
	}
}

var usualPolicy = workload.Policy{Restart: workload.RestartOnFailure, Delay: time.Second, Limit: 3, Window: time.Minute}
