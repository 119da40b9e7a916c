package profiler

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A goroutine that outlives its handler or its part gets an error from each effect, and nobody sees that error. If the
// message or the part is done, the effect never runs, which this file reports. After a failure there is nothing to
// report, because the next delivery calls the effect again, or the message is known to have failed.

var (
	errHandlerReturned = errors.New("the handler of its message has returned")
	errPartReturned    = errors.New("the function of its part has returned")
)

// lateReportInterval is how often the late effects of one workflow are reported at most.
const lateReportInterval = time.Minute

// maxStrayNames is how many names of effects without a message have their own rate. A name may vary with each call.
const maxStrayNames = 10

// lateEffect joins two facts about a message or a part, which become known in either order.
type lateEffect struct {
	// name is that of an effect that was called too late, and has not been reported.
	name atomic.Pointer[string]
	// isDone says that the message or the part has succeeded.
	isDone atomic.Bool
}

// noteIfLate records a call of Effect, Undo or Each if err says that it has come too late, or without its message.
func noteIfLate(ctx context.Context, name string, err error) {
	a, _ := ctx.Value(attemptKey{}).(*attempt)

	var late *lateEffect
	switch {
	case errors.Is(err, errHandlerReturned):
		late = &a.late
	case errors.Is(err, errPartReturned):
		late = &a.partAround(ctx).late
	case delivery.IsUnwatched(ctx, err):
		reportStray(name)
		return
	default:
		return
	}

	late.name.Store(new(name))
	if late.isDone.Load() {
		a.reportLate(late)
	}
}

// noteDone records that the message or the part to which late belongs has succeeded.
func (d *deliveryFacts) noteDone(late *lateEffect) {
	late.isDone.Store(true)
	if late.name.Load() != nil {
		d.reportLate(late)
	}
}

// reportLate reports a late effect to the log and the instance, unless the workflow has done so recently.
func (d *deliveryFacts) reportLate(late *lateEffect) {
	name := late.name.Swap(nil)
	if name == nil { // Another goroutine reports it.
		return
	}

	s := d.workflow
	omitted, isDue := s.profiler.deliveries.lateReports.admit(s.name, math.MaxInt)
	if !isDue {
		return
	}

	slog.Warn("profiler: an effect never runs, because it was called after its handler or part had succeeded; "+
		"wait for its goroutine, or start a durable workflow before you answer",
		"workflow", s.name, "id", d.id, "effect", *name, "omitted", omitted)
	d.reportMistake(call.LateEffect, *name, "")
}

// strayReports limits the rate of reportStray. It belongs to the process, because a stray effect has no profiler.
var strayReports lateReports

// reportStray logs an effect whose context belongs to no message, such as context.Background().
func reportStray(name string) {
	name = record.Cut(name, ledger.MaxName)
	if omitted, isDue := strayReports.admit(name, maxStrayNames); isDue {
		slog.Warn("profiler: an effect never runs, because its context belongs to no message; pass it the context "+
			"of the handler, and wait for its goroutine, or start a durable workflow before you answer",
			"effect", name, "omitted", omitted)
	}
}

// lateReports limits the rate of the reports about late effects.
type lateReports struct {
	mu     sync.Mutex // guards byName
	byName map[string]lateReport
}

// lateReport is the latest report for a name, with the number of late effects that were omitted since.
type lateReport struct {
	at      time.Time
	omitted int
}

// admit reports whether a report is due. If so, it also returns how many were omitted since the one before.
// The name is that of a workflow or a stray effect. The names after the first maxNames share one rate.
func (l *lateReports) admit(name string, maxNames int) (omitted int, isDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byName == nil {
		l.byName = map[string]lateReport{}
	}

	if _, isKnown := l.byName[name]; !isKnown && len(l.byName) >= maxNames {
		name = ""
	}

	latest := l.byName[name]
	if time.Since(latest.at) < lateReportInterval {
		latest.omitted++
		l.byName[name] = latest
		return 0, false
	}

	l.byName[name] = lateReport{at: time.Now()}
	return latest.omitted, true
}

// reportMistake informs the instance of a mistake of the handler. path is empty unless the mistake concerns a file.
func (d *deliveryFacts) reportMistake(kind call.MistakeKind, effect, path string) {
	d.workflow.profiler.notify(&call.Mistake{
		Kind:     kind,
		Workflow: d.workflow.name,
		Message:  d.id,
		Effect:   effect,
		Path:     record.Cut(path, ledger.MaxError),
	})
}
