package position

import (
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/ping33"
)

// JavaMonitor is how often a Java instance checks whether it has to become master.
const JavaMonitor = 5 * time.Second

// javaStart is the minimum time that a Java instance needs from its start to become master. It listens for 5
// s, and makes its first check for a missing master 5 s later.
const javaStart = 2 * JavaMonitor

// Config has the settings of a Machine, which decides for one instance whether it is master.
type Config struct {
	// Self is the id of this instance, made by ping33.Instance. It also shows whether a Position is configured.
	Self heartbeat.InstanceID
	Name string // name of this instance in events, as host:port

	// Position is this instance's configured place in the order of takeover, starting at 1. With 0, a place
	// is assigned automatically by instance id.
	Position uint16
	// Interval is the time between two pings, at least 10 ms.
	Interval time.Duration
	// Timeout is the silence after which an instance counts as gone. It is at least twice Interval.
	Timeout time.Duration

	Candidate bool // whether this instance may become master; if false, it only listens

	// Off lists protocol rules to disable. Only the simulator sets it.
	Off Rules
}

func (c *Config) validate() error {
	var faults []error
	bad := func(format string, a ...any) { faults = append(faults, fmt.Errorf("position: "+format, a...)) }

	ours, configured := ping33.IsInstance(c.Self)
	switch {
	case c.Self.IsZero():
		bad("Self is not set")
	case !ours:
		bad("Self %s is not made by ping33.Instance", c.Self.UUID())
	case configured != (c.Position > 0):
		bad("Self does not tell whether a Position is configured")
	}

	if c.Name == "" {
		bad("Name is not set")
	}
	if c.Interval < 10*time.Millisecond || c.Interval > time.Hour {
		bad("Interval %v must lie between 10ms and 1h", c.Interval)
	}
	if c.Timeout < 2*c.Interval || c.Timeout > 24*time.Hour {
		bad("Timeout %v must lie between twice the Interval, %v, and 24h", c.Timeout, 2*c.Interval)
	}
	return errors.Join(faults...)
}

// timers are the time limits that follow from the configured interval and timeout.
type timers struct {
	interval time.Duration
	timeout  time.Duration
	guard    time.Duration // 0.8·timeout: how long a master may work after it has sent a ping; see renewLease
	// quiet (2·interval) is how long an instance sends no pings after its start, or after it gave way to another master
	// of this program.
	quiet time.Duration
	// settle (1.5·interval) is how long an instance waits after its first ping with a new position, before it may rely
	// on that position.
	settle time.Duration
	// yield (3·interval) is how long an instance that gave way to a Java master waits for that master's pings.
	yield time.Duration
	java  time.Duration // longest time that a Java instance needs to become master and to send a ping
}

func newTimers(interval, timeout time.Duration) timers {
	return timers{
		interval: interval,
		timeout:  timeout,
		guard:    timeout * 4 / 5,
		quiet:    2 * interval,
		settle:   interval * 3 / 2,
		yield:    3 * interval,
		java:     JavaMonitor + interval,
	}
}
