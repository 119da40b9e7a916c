package profiler

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// Graceful changes how a planned stop treats the messages that a workflow gets from [Step.Deliver]:
//
//   - A delivery in progress may begin effects during the first half of failover.workload.stop.timeout. So each effect
//     has to fit into the other half.
//   - A refused Deliver returns only when the program gets its signal, or its context ends. A broker then counts one
//     delivery. Adapters, deliveries inside another one, and programs with package ha do not wait.
//   - If the workflow has a [Step.Resume], that gets a refused message on the next master, although no handler has
//     seen it before. It also gets one whose context had ended before the call, as it may after the signal.
func Graceful() StepOption { return func(s *Step) { s.grace = wholeStop } }

const (
	// wholeStop is the time for which a workflow with Graceful requests to go on during a planned stop. It is longer
	// than any such stop, and the instance shortens it to half of the stop timeout.
	wholeStop = 24 * time.Hour
	// promptRefusals is how often Deliver returns at once when a planned stop refuses the same message. Later refusals
	// are delayed, and with Graceful all are. The first ones are prompt because the stop may be waiting for an effect
	// that tries the message a few times. The number is low enough for a broker, which drops a message only after about
	// twenty deliveries.
	promptRefusals = 10
	// maxRefused limits the messages whose refusals are counted.
	maxRefused = 100_000
)

// refusals counts how often a planned stop has refused each message, until the program receives the signal to stop.
type refusals struct {
	// mu guards the fields below, which are nil unless a signal is awaited.
	mu        sync.Mutex
	counts    map[subtask]int
	signalled chan struct{}
}

// count counts a refusal of the attempt's message. It returns the number of that message's refusals, and a channel that
// is closed when the program receives the signal to stop.
func (r *refusals) count(a *attempt) (n int, signalled <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.signalled == nil {
		r.counts = map[subtask]int{}
		r.signalled = make(chan struct{})
		go r.awaitSignal(a.caller)
	}

	message := subtask{name: a.workflow.name, id: a.id}
	if r.counts[message] > 0 || len(r.counts) < maxRefused {
		r.counts[message]++
	}
	return r.counts[message], r.signalled
}

// awaitSignal ends all pauses once the program has received the signal to stop, or has lost its instance.
func (r *refusals) awaitSignal(instance ledger.Caller) {
	for err := ledger.ErrBeforeSignal; ledger.IsBeforeSignal(err); {
		_, err = instance.Call(ledger.Call{Op: ledger.OpSignal})
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.signalled)
	r.counts = nil
	r.signalled = nil
}

// delayRefusal pauses before Deliver returns the error for a message that a planned stop has refused. The program gets
// its signal to stop only later, and keeps receiving the message until then. Without a pause, the source would use up
// its limit of deliveries for that message.
//
// With Graceful, the pause lasts until the signal arrives. Without it, the first promptRefusals refusals have no pause,
// and the following ones have pauses of 1, 2, 4 … seconds.
func (a *attempt) delayRefusal(ctx context.Context) {
	// The stop waits for a surrounding delivery or request, so a pause inside one would only delay the stop.
	if ctx.Value(attemptKey{}) != nil || keylessOf(ctx) != nil {
		return
	}

	n, signalled := a.workflow.profiler.deliveries.refusals.count(a)
	pause := a.workflow.grace
	if pause == 0 && n > promptRefusals {
		pause = time.Second << min(n-promptRefusals-1, 16)
	}

	select {
	case <-time.After(pause):
	case <-signalled:
	case <-ctx.Done():
	}
}

// isHandedOver reports whether a planned stop has ended the context of an embedded program's work.
func isHandedOver(ctx context.Context) bool {
	handover, _ := ctx.Value(ledger.HandoverKey{}).(error)
	return handover != nil && errors.Is(context.Cause(ctx), handover)
}
