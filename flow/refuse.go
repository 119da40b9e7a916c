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

// refuseSuspended returns ErrSuspended for a call in a suspended attempt. It ends a goroutine that ignores this error,
// such as one that polls in a loop, because the run could never resume.
func (a *attempt) refuseSuspended(ctx context.Context, e *stepCall) error {
	a.mu.Lock()
	if e.open {
		a.noteUnfinished(ctx, e.name)
	}

	loop := e.goroutine
	if loop != ofWorkflow { // a worker of a pool uses another step name for each item, and ends by itself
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
