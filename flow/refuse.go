package flow

import (
	"context"
	"log/slog"
	"runtime"
	"time"
)

// A goroutine counts as ignoring ErrSuspended if it has received that error ignoredAfter times, and still calls steps
// ignoredFor later.
const (
	ignoredAfter = 10
	ignoredFor   = 2 * time.Second
)

// refusals counts the calls of one goroutine that have returned ErrSuspended.
type refusals struct {
	count int
	since time.Time // when count reached ignoredAfter
}

// refuseSuspended returns ErrSuspended for a step or sleep that is called in a suspended attempt. A goroutine that
// ignores this error, for example by polling in a loop, would keep the attempt from ending, and the run could never
// resume. So it ends such a goroutine with runtime.Goexit; see ignoredAfter.
func (a *attempt) refuseSuspended(ctx context.Context, e *stepCall) error {
	a.mu.Lock()
	if e.open {
		a.noteUnfinished(ctx, e.name)
	}

	// Count the calls of other goroutines by step name. A worker of a pool calls a step with another name for each
	// item, and ends by itself, so it must not look like an endless loop.
	loop := e.goroutine
	if loop != ofWorkflow {
		loop += " " + e.name
	}

	r := a.refused[loop]
	r.count++
	if r.count <= ignoredAfter {
		r.since = time.Now()
	}
	a.refused[loop] = r
	a.mu.Unlock()

	if r.count > ignoredAfter && time.Since(r.since) > ignoredFor {
		slog.Warn("flow: a goroutine is ended, because it ignores ErrSuspended; return the errors of Step and Sleep",
			"workflow", a.task.Workflow, "id", a.task.ID, "step", e.name)
		time.AfterFunc(ignoredFor, func() { // the function has that long to return without this goroutine
			select {
			case a.stuck <- struct{}{}:
			default:
			}
		})
		runtime.Goexit()
	}
	return ErrSuspended
}
