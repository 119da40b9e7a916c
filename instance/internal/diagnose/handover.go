package diagnose

import (
	"fmt"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

const (
	// adviceHandoverWaits is the code of the advice about a handover that can still be called off.
	adviceHandoverWaits = "handover-waits"
	// usualHandoverWait is how long a handover may look for its successor without advice.
	usualHandoverWait = 500 * time.Millisecond
)

// Handover says why and when a handover was ordered.
type Handover struct {
	Cause election.Cause
	Began time.Time
}

// waitingOrder returns why the pending handover was ordered. A handover is pending while it waits for a timer's job to
// end, or for a successor to become ready. If an operator has drained this instance during that wait, the result is
// CauseDrain, whatever the original cause was.
func (f *Facts) waitingOrder() election.Cause {
	if f.View.Drained {
		return election.CauseDrain
	}
	return f.Handover.Cause
}

// adviseWaitingHandover says what this master's handover waits for, and how to call it off.
func adviseWaitingHandover(f *Facts, l *findings) {
	v := f.View
	awaited := "a successor can take over"
	switch {
	case !v.HandoverWaits:
		return
	case len(f.AwaitedJobs) > 0:
		awaited = "the job of a timer has ended (" + strings.Join(f.AwaitedJobs, ", ") + ")"
	case v.HandoverAge < usualHandoverWait:
		return
	case v.Laggard != "":
		awaited = fmt.Sprintf("%.64q has received %s", v.Laggard, Backlog(f.Cache.Followers, v.Laggard))
	}

	l.report(true, adviceHandoverWaits, "", "A handover waits until %s.", awaited).
		Explain("The service stays on %.64q meanwhile.", f.Settings.Name).
		Explain("The order is a %s, and has waited since %s.",
			f.waitingOrder(), f.Handover.Began.Format(time.RFC3339)).
		Remedy("To keep the service on %s, call the handover off.", f.here()).
		Run(f.here(), shell.Interlok("switchover --cancel"))
}

// Backlog returns a phrase for the part of the cache that the named slave has yet to receive.
func Backlog(slaves []cache.Follower, name string) string {
	const mebibyte = 1 << 20
	for _, s := range slaves {
		if s.Name == name && !s.Snapshot && s.BehindBytes >= mebibyte/10 {
			return fmt.Sprintf("the remaining %.1f MiB of the cache", float64(s.BehindBytes)/mebibyte)
		}
	}
	return "the rest of the cache"
}
