package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
)

// HealthConfig describes the health check of the workload.
type HealthConfig struct {
	// Command is the health command and its arguments. Exit status 0
	// means healthy.
	Command []string
	// Env is the whole environment of the command.
	Env []string
	// Dir is the working directory of the command; empty means that of this process.
	Dir string
	// Interval is the time from the start of one check to the start of the next. A check that takes
	// longer than the interval delays the next one.
	Interval time.Duration
	// Timeout is how long a check may take. A check that takes longer fails, and all processes that it
	// started are killed.
	Timeout time.Duration
	// Start is the startup grace period: failed checks are ignored for this long, or until a check passes. If
	// none passes, the period doubles for the next start, up to an hour, because the service may just be
	// slow.
	Start time.Duration
	// Failures is how many failures in a row make the workload unhealthy. One success makes it healthy
	// again.
	Failures int
	// OnlyWork suspends the checks while the workload does not run. Nothing is reported in that time.
	OnlyWork bool
	// OnChange is called when the workload is first found healthy or unhealthy, and each time that this
	// changes. Run calls it synchronously, so no check starts until it returns.
	OnChange func(Verdict)
	// OnCheck is called synchronously after each check, before OnChange. The result is nil if the check has passed.
	OnCheck func(began time.Time, result error)
	// Log receives each failed check, at debug level.
	Log zerolog.Logger

	leave bool // whether processes that the command started in the background may go on after its end
}

func (c HealthConfig) validate() error {
	return errors.Join(
		fault(len(c.Command) == 0 || c.Command[0] == "", "command: none given"),
		fault(c.Interval <= 0, "interval: %v is not positive", c.Interval),
		fault(c.Timeout <= 0, "timeout: %v is not positive", c.Timeout),
		fault(c.Failures <= 0, "failures: %d is not positive", c.Failures),
	)
}

// Verdict says whether the workload is healthy, according to the health checks so far.
type Verdict struct {
	Healthy bool
	Reason  error // the error of the last check; nil if Healthy
}

// Health runs the health command regularly and reports when the workload becomes healthy or unhealthy.
// It reports nothing before a check has passed or enough checks in a row have failed.
type Health struct {
	cfg     HealthConfig
	check   func(context.Context) error // runs the health command once; tests replace it
	running atomic.Bool                 // whether a check is in progress
	started chan struct{}               // receives a value when the workload was started
	work    atomic.Pointer[work]
}

// work is the state of one run of the workload, for the health checks. A new value is stored whenever the
// workload starts or ends, and the failure count then restarts at zero.
type work struct {
	runs   bool
	waits  bool        // whether COMMAND was started in standby, so that it runs but does not work yet
	passed atomic.Bool // whether a check has passed since the workload was started
	fails  atomic.Bool // whether the last verdict is that the workload is unhealthy
}

const (
	endTime    = 2 * time.Second        // how long a killed health command may take to end, before it counts as hanging
	firstPause = 100 * time.Millisecond // pause before the first check after a start; each later pause is twice as long, up to HealthConfig.Interval
	maxStart   = time.Hour              // upper bound for the doubling of HealthConfig.Start
)

var errHangs = errors.New("the command hangs in the kernel and cannot be killed, perhaps because a disk or a network file system does not answer")

// NewHealth creates the health check for cfg. The caller starts the checks with Run.
func NewHealth(cfg HealthConfig) (*Health, error) {
	check, err := newCheck(cfg)
	if err = cmp.Or(cfg.validate(), err); err != nil {
		return nil, fmt.Errorf("health: %w", err)
	}
	return newHealth(cfg, check), nil
}

// Once runs a command and waits for its end. If ctx ends first, Once kills the command. When it returns,
// all processes that the command started are dead.
func Once(ctx context.Context, command, env []string) error {
	run, err := newCheck(HealthConfig{Command: command, Env: env})
	if err != nil {
		return err
	}
	return run(ctx)
}

// Notify runs a notification command and waits for its end. It kills a command that takes longer than wait.
// The command and its descendants end with this process, and background processes go on until then. If the command
// hangs in the kernel, it cannot be killed, and Notify returns although it still exists.
func Notify(ctx context.Context, wait time.Duration, command, env []string) error {
	run, err := newCheck(HealthConfig{Command: command, Env: env, leave: true})
	if err != nil {
		return err
	}
	return newHealth(HealthConfig{Timeout: wait}, run).once(ctx)
}

func newHealth(cfg HealthConfig, check func(context.Context) error) *Health {
	h := &Health{cfg: cfg, check: check, started: make(chan struct{}, 1)}
	h.work.Store(&work{})
	return h
}

// Work records whether the workload is running. Call it whenever the workload starts or ends. It is safe for
// concurrent use, and does nothing on a nil Health.
func (h *Health) Work(runs bool) { h.setWork(&work{runs: runs}) }

// Hold records that the workload was started in standby mode. Checks that pass do not make the workload
// healthy until the caller ends the standby with Work(true).
func (h *Health) Hold() { h.setWork(&work{runs: true, waits: true}) }

func (h *Health) setWork(w *work) {
	if h == nil {
		return
	}
	h.work.Store(w)
	if w.runs {
		select {
		case h.started <- struct{}{}:
		default:
		}
	}
}

// Passed reports whether a check has passed since the workload was started. On a nil Health, which
// makes no checks, it returns true.
func (h *Health) Passed() bool {
	return h == nil || h.work.Load().passed.Load()
}

// Fails reports whether the present run of the workload is unhealthy. On a nil Health it returns false.
func (h *Health) Fails() bool { return h != nil && h.work.Load().fails.Load() }

// Run runs the checks until ctx is cancelled, and then returns nil. A check that is running at that
// time is killed and does not count.
func (h *Health) Run(ctx context.Context) error {
	var verdict *Verdict
	report := func(v Verdict) {
		if h.cfg.OnChange != nil && (verdict == nil || verdict.Healthy != v.Healthy) {
			verdict = &v
			h.cfg.OnChange(v)
		}
	}
	failures := 0
	seen := h.work.Load()
	patience := h.cfg.Start
	pause := h.cfg.Interval
	wait := time.Duration(0)
	var starting time.Time // end of the time after a start in which failures do not count; zero once a check has passed or the workload was found unhealthy
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-h.started:
		case <-time.After(wait):
		}
		w := h.work.Load()
		if w != seen {
			seen = w
			failures = 0
			if w.runs { // check often after a start, because load balancers wait for the first success
				verdict = nil
				pause = firstPause
				wait = firstPause
				if starting.IsZero() { // if the workload restarts before a check has passed, the time in which failures do not count is not extended
					starting = time.Now().Add(patience)
				}
				continue
			}
		}
		if h.cfg.OnlyWork && !w.runs {
			starting = time.Time{}
			wait = h.cfg.Interval
			continue
		}
		began := time.Now()
		next := began.Add(pause)
		err := h.once(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if h.cfg.OnCheck != nil {
			h.cfg.OnCheck(began, err)
		}
		wait = time.Until(next)
		pause = min(2*pause, h.cfg.Interval)
		switch {
		case h.work.Load() != w: // the result does not count, because the workload was started or has ended during the check
			wait = 0
		case err == nil && w.waits:
			failures = 0
		case err == nil:
			w.passed.Store(w.runs)
			failures = 0
			starting = time.Time{}
			if w.runs {
				patience = h.cfg.Start
			}
			w.fails.Store(false)
			report(Verdict{Healthy: true})
		default:
			h.cfg.Log.Debug().Err(err).Int("inARow", failures+1).Msg("Health check failed")
			if !w.runs || !time.Now().Before(starting) {
				failures++
			}
			if failures == h.cfg.Failures {
				if !starting.IsZero() {
					patience = max(h.cfg.Start, min(2*patience, maxStart))
					starting = time.Time{}
				}
				w.fails.Store(true)
				report(Verdict{Reason: err})
			}
		}
	}
}

// once runs one health check. It returns errHangs if the command is stuck in the kernel and cannot be killed.
// As long as that command exists, later calls return errHangs without starting another.
func (h *Health) once(ctx context.Context) error {
	if h.running.Swap(true) {
		return errHangs
	}
	ctx, cancel := context.WithTimeout(ctx, h.cfg.Timeout)
	defer cancel()
	result := make(chan error, 2)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(endTime, func() { result <- errHangs }) })
	defer stop()
	go func() {
		err := h.check(ctx)
		h.running.Store(false)
		result <- err
	}()
	return <-result
}
