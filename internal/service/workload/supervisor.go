package workload

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Restart selects when COMMAND is restarted after it exits: on failure, always or never.
type Restart string

// The values of failover.workload.restart.
const (
	RestartOnFailure Restart = "on-failure"
	RestartAlways    Restart = "always"
	RestartNo        Restart = "no"
)

// MaxRestartDelay is the longest pause before a restart of COMMAND.
const MaxRestartDelay = 30 * time.Second

// Policy is what the user wants to happen after COMMAND ended by itself.
type Policy struct {
	Restart Restart       // failover.workload.restart
	Delay   time.Duration // pause before the first restart; each further pause is twice as long, up to MaxRestartDelay
	Limit   int           // how many failures within Window lead to a restart; after one more this instance gives up the master role
	Window  time.Duration // period in which failures are counted; after more than Limit failures in it, this instance does not try to become master for the same length of time
}

func (p Policy) validate() error {
	known := []Restart{RestartOnFailure, RestartAlways, RestartNo}
	return errors.Join(
		fault(!slices.Contains(known, p.Restart), "restart: %q is none of %v", p.Restart, known),
		fault(p.Delay < 0, "delay: %v is negative", p.Delay),
		fault(p.Limit < 0, "limit: %d is negative", p.Limit),
		fault(p.Window <= 0, "window: %v is not positive", p.Window),
	)
}

// Action is what this instance does after COMMAND has ended.
type Action int

// These are the things that this instance can do after COMMAND has ended.
const (
	ActionNone    Action = iota // nothing, because this instance ended COMMAND itself
	ActionRestart               // start COMMAND again on this instance, after Decision.After
	ActionResign                // give up the master role, and do not try to become master for Decision.NoClaimFor
	ActionGoodbye               // leave the cluster; interlok-ha run exits with Decision.Code
)

func (a Action) String() string {
	return [...]string{"none", "restart", "resign", "goodbye"}[a]
}

// Decision says what to do after COMMAND has ended. Action determines which of the other fields is set.
type Decision struct {
	Action     Action
	After      time.Duration
	NoClaimFor time.Duration
	Code       int
}

// Supervisor decides what happens after each exit of COMMAND. It reads no clock and starts no process: the
// caller passes in the time and carries out the decision. Only one goroutine may use it.
type Supervisor struct {
	policy   Policy
	failures []time.Duration // times of the failures within the last Window
	lastEnd  time.Duration
	lastWait time.Duration // pause before the last restart; 0 = the next restart follows after the shortest pause
}

// NewSupervisor returns a Supervisor that has seen no failures.
func NewSupervisor(p Policy) (*Supervisor, error) {
	if err := p.validate(); err != nil {
		return nil, fmt.Errorf("workload policy: %w", err)
	}
	return &Supervisor{policy: p}, nil
}

// Next decides what to do after COMMAND has ended with the result r. The current time must come from the same
// monotonic clock in every call.
//
// A failed COMMAND is restarted up to Policy.Limit times within Policy.Window. After one more failure this
// instance gives up the master role, and the count starts over. Clean exits are not counted.
//
// The delay doubles with each restart, and is reset once COMMAND has run for a whole Window.
func (s *Supervisor) Next(now time.Duration, r Result) Decision {
	switch r.Cause {
	case CauseExited, CauseNotStarted, CauseKeeperLost:
	default:
		return Decision{}
	}
	if s.policy.Restart == RestartNo || (s.policy.Restart == RestartOnFailure && !r.Failed()) {
		return Decision{Action: ActionGoodbye, Code: r.Code}
	}

	if now-(s.lastEnd+s.lastWait) >= s.policy.Window {
		s.lastWait = 0
	}
	if r.Failed() && s.Exceeded(now) {
		return Decision{Action: ActionResign, NoClaimFor: s.policy.Window}
	}
	s.lastEnd = now
	s.lastWait = min(max(s.policy.Delay, 2*s.lastWait), MaxRestartDelay)
	return Decision{Action: ActionRestart, After: s.lastWait}
}

// Exceeded counts a failure, and reports whether it is one more than Policy.Limit allows. The count then starts
// over. Next calls it; call it directly for a failure after which another program, such as systemd, restarts the work.
func (s *Supervisor) Exceeded(now time.Duration) bool {
	s.failures = slices.DeleteFunc(s.failures, func(at time.Duration) bool { return now-at >= s.policy.Window })
	s.failures = append(s.failures, now)
	if len(s.failures) <= s.policy.Limit {
		return false
	}
	s.failures = nil
	s.lastWait = 0
	return true
}
