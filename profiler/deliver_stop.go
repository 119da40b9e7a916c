package profiler

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// Graceful lets a running handler of the workflow begin further effects during a planned stop, so that its message need
// not continue on the next master. That applies in the first half of failover.workload.stop.timeout, so each effect has
// to fit into the other half. [Each] begins no further part even then.
func Graceful() StepOption { return func(s *Step) { s.grace = wholeStop } }

// wholeStop is the time for which a workflow with Graceful requests to go on during a planned stop. It is longer than
// any such stop, and the instance shortens it to half of the stop timeout.
const wholeStop = 24 * time.Hour

// delayRefusal waits for the signal to stop, before Deliver returns the error for a message that a planned stop has
// refused or interrupted. The program keeps receiving messages until that signal. Without the wait, the source would
// use up its limit of deliveries for them.
func (a *attempt) delayRefusal(ctx context.Context) {
	// The stop waits for a surrounding delivery, request or durable step, so a pause inside one would only delay it.
	if isInsideAwaitedWork(ctx) || isCalledByAwaitedWork() {
		return
	}

	select {
	case <-a.workflow.profiler.deliveries.stopSignal.Watch(a.caller):
	case <-ctx.Done():
	}
}

// isInsideAwaitedWork reports whether ctx belongs to work that a planned stop waits for.
func isInsideAwaitedWork(ctx context.Context) bool {
	return ctx.Value(attemptKey{}) != nil || keylessOf(ctx) != nil || ctx.Value(delivery.FlowStepKey{}) != nil
}

// isCalledByAwaitedWork reports whether the calling goroutine runs a handler, an effect or a durable step. The context
// cannot tell that if the program does not pass it on, as with a package that takes none.
func isCalledByAwaitedWork() bool {
	var pcs [1024]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(0, pcs[:])])
	for {
		frame, more := frames.Next()
		switch _, name, _ := strings.Cut(frame.Function, "interlok-ha/interlok-ha/"); name {
		case "profiler.(*attempt).run", "profiler.(*effect).run", "flow.asStep":
			return true
		}
		if !more {
			return false
		}
	}
}

// isHandedOver reports whether a planned stop has ended the context of an embedded program's work.
func isHandedOver(ctx context.Context) bool {
	handover, _ := ctx.Value(ledger.HandoverKey{}).(error)
	return handover != nil && errors.Is(context.Cause(ctx), handover)
}
