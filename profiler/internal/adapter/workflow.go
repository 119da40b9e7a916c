package adapter

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Workflow passes the messages of one consumer to a workflow. Its methods are safe for concurrent use.
type Workflow struct {
	// Log is the program's default logger, with the name of the workflow.
	Log *slog.Logger
	// Cluster is the name of the cluster.
	Cluster string

	adapter string
	step    *profiler.Step
}

// errOnSlave is returned if an embedded program calls Consume on a slave. A consumer there would take over the master's
// Kafka partitions, or use up the limited number of deliveries of messages.
var errOnSlave = errors.New("this instance is not the master; run the consumer in ha.Config.Work, with its context")

// Open checks that step can deliver messages, and in warm standby waits for mastership. Each line of the log begins
// with the name of the adapter.
func Open(ctx context.Context, adapter string, step *profiler.Step) (*Workflow, error) {
	cluster, err := step.ForAdapter().Prepare(ctx)
	if err != nil {
		return nil, err
	}

	// The context of ha.Config.Work has ledger.HandoverKey. With any other context, the program may be on a slave.
	caller, _ := step.ForAdapter().Dial(ctx) // Prepare has already checked the error.
	if s := caller.Session; s != nil && s.IsOnSlave() && ctx.Value(ledger.HandoverKey{}) == nil {
		return nil, errOnSlave
	}

	return &Workflow{Log: slog.With("workflow", step.Name()), Cluster: cluster, adapter: adapter, step: step}, nil
}

// ID returns the id of a message. That is the result of own, the function that the program has configured. If own is
// nil, returns "" or panics, it is the result of standard.
//
// Deliver refuses an id that is too long or not UTF-8, so such a message could neither end nor be cancelled. That id is
// therefore replaced by its hash.
func ID[M any](w *Workflow, m M, own, standard func(M) string) (id string) {
	defer func() {
		if id == "" {
			id = standard(m)
		}
		if len(id) > ledger.MaxID || !utf8.ValidString(id) {
			id = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(id)))
		}
		if v := recover(); v != nil {
			w.logPanic("Options.ID has panicked, so the default id applies", id, v)
		}
	}()

	if own == nil {
		return ""
	}
	return own(m)
}

// Try delivers a message once. A panic of fn is a failed try. The end of ctx does not interrupt fn, so that a planned
// stop repeats nothing. If d is nil, the message is treated like one that the program itself passes to Deliver.
func (w *Workflow) Try(ctx context.Context, id string, d *Declaration, fn Handler) (Outcome, error) {
	return deliver(ctx, w.step, id, d, func(ctx context.Context, attempt Attempt) (err error) {
		defer func() {
			if v := recover(); v != nil {
				w.logPanic("the handler has panicked", id, v)
				err = fmt.Errorf("panic: %v", v)
			}
		}()
		return fn(ctx, attempt)
	})
}

func (w *Workflow) logPanic(text, id string, v any) {
	w.Log.Error(w.adapter+": "+text, "id", id, "panic", v, "stack", string(debug.Stack()))
}

// reportContext returns the context for a report to the instance, which is sent also after the end of ctx.
func reportContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), Pause(1)) // A slave would wait for mastership.
}

// notify sends a notice to the instance, also after the end of ctx. It ignores errors.
func (w *Workflow) notify(ctx context.Context, n call.Notice) {
	ctx, cancel := reportContext(ctx)
	defer cancel()
	_ = w.step.ForAdapter().Notify(ctx, n)
}

// IsFinal reports whether an error of [Workflow.Try] means that the message has failed for good.
func IsFinal(err error) bool {
	return profiler.IsPermanent(err) && !errors.Is(err, ErrUnrecorded)
}

// IsHandover reports whether a planned stop has refused or interrupted a try. An instance in another process reports
// that as an error of the kind "unavailable", both before and after it has signalled the command to stop.
func IsHandover(err error) bool {
	answer, isRemote := errors.AsType[*stream.Error](err)
	isStopping := errors.Is(err, ledger.ErrStopping) || (isRemote && answer.Kind == "unavailable")
	return isStopping && errors.Is(err, ErrUnrecorded)
}

// Pause returns how long to wait after a number of failed tries. The pauses double from 1 to 16 seconds.
func Pause(tries int) time.Duration { return time.Second << min(max(tries-1, 0), 4) }

// Sleep waits until d has passed or ctx ends. It returns false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool { return timing.Sleep(ctx, d) }

// ShellWords quotes texts as the words of a command in an [Advice].
func ShellWords(texts ...string) string { return shell.Words(texts...) }
