package hook

import (
	"cmp"
	"context"
	"errors"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

// These are the kinds of steps that [New] accepts.
const (
	Workflow = "workflow"
	Channel  = "channel"
	Consumer = "consumer"
	Service  = "service"
	Producer = "producer"
)

const (
	maxName = 1 << 10 // largest length of a message's id, in bytes
	maxText = 8 << 10 // largest length of an error's text, in bytes
)

// String is an alias for string. Inserted code uses it because the program may have redeclared
// the name string.
type String = string

// Number formats an integer as a message id. For 0 it returns "", because an id of 0 was probably never set.
func Number[T ~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~uintptr](n T) string {
	switch {
	case n == 0:
		return ""
	case n < 0:
		return strconv.FormatInt(int64(n), 10)
	}
	return strconv.FormatUint(uint64(n), 10)
}

// Step is a named stage in the processing of messages. The code that weave inserts creates one for each
// function that it instruments.
type Step struct {
	kind, name string
	fenced     bool
}

// New creates a step. A fenced step waits before each run until interlok-ha permits it to run. Only a
// Producer can be fenced; for other kinds the flag is ignored.
func New(kind, name string, fenced bool) *Step {
	return &Step{kind: kind, name: name, fenced: fenced && kind == Producer}
}

// Span is one run of a step with one message. A nil Span does nothing.
type Span struct {
	step    *Step
	id      string
	refused error
	dropped bool // whether the start of the step was dropped, because the queue was full
	cancel  context.CancelFunc
	other   func(err *error, how string) // reports the end of the step to the profiler in the context; nil if the context contains no profiler
}

// idKey is the key of a message's id in a context.
type idKey struct{}

// beginInProfiler starts a step in the profiler that [Context] stored in ctx. Without such a profiler it
// returns a nil Span.
//
// It is a variable so that this package compiles without profiler.go, which sets it. The weave tool omits
// that file when it copies this package into a user's program, so the variable is nil there.
var beginInProfiler func(ctx context.Context, s *Step, id func() string) (context.Context, *Span)

// Begin reports that the step starts to process a message. The caller must use the returned context and defer
// End. For a fenced step (see [New]), it must also check Refused before it does the work.
//
// The callback returns the message's id. If the callback is nil or returns "", the id comes from ctx.
func (s *Step) Begin(ctx context.Context, id func() string) (context.Context, *Span) {
	if beginInProfiler != nil && ctx != nil {
		if c, sp := beginInProfiler(ctx, s, id); sp != nil {
			return c, sp
		}
	}
	r := theReporter()
	if r == nil {
		return ctx, nil
	}
	if ctx == nil {
		ctx = context.Background()
	}
	outer, _ := ctx.Value(idKey{}).(string)
	sp := &Span{step: s, id: cmp.Or(messageID(id), outer)}
	if sp.id == "" && s.kind == Workflow {
		sp.id = unnamed()
	}
	if sp.id == "" {
		if s.fenced {
			sp.refused = errors.New("interlok-ha: " + s.name + " is fenced, and its message has no id")
			return ctx, sp
		}
		return ctx, nil
	}
	if sp.id != outer {
		ctx = context.WithValue(ctx, idKey{}, sp.id)
	}
	e := event{id: sp.id, step: s, phase: started}
	if !s.fenced {
		sp.dropped = !r.add(e)
		return ctx, sp
	}
	from := time.Now()
	left, err := r.fence(ctx, e)
	if err != nil {
		sp.refused = err
		return ctx, sp
	}
	ctx, sp.cancel = r.renew(ctx, e, from.Add(left))
	return ctx, sp
}

// renew returns the context of a fenced step whose permission lasts until the given time. It requests the permission
// again and again, and ends the context if that fails in time. After stop has returned it sends nothing more.
func (r *reporter) renew(ctx context.Context, e event, until time.Time) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	expiry := time.AfterFunc(time.Until(until), func() { cancel(errNoTime) })
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer expiry.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Until(until)/2 + every):
			}
			from := time.Now()
			if v := r.request(ctx, e); v.err == nil {
				until = from.Add(v.left)
				expiry.Reset(time.Until(until))
			}
		}
	}()
	return ctx, func() {
		cancel(nil)
		<-done
	}
}

// Refused returns nil if the step may run. For a fenced step (see [New]) that got no permission, it returns
// the reason.
func (sp *Span) Refused() error {
	if sp == nil {
		return nil
	}
	return sp.refused
}

// End reports that the step has ended: as failed if *err is not nil, and otherwise as completed. err itself
// may be nil. Use it as `defer span.End(&err)`, so that it can also report a panic or runtime.Goexit. It does
// not recover the panic.
func (sp *Span) End(err *error) {
	if sp == nil {
		return
	}
	if sp.cancel != nil {
		sp.cancel()
	}
	how := unwinding()
	if sp.other != nil {
		sp.other(err, how)
		return
	}
	if sp.refused != nil {
		return
	}
	e := event{id: sp.id, step: sp.step, phase: completed, owed: !sp.dropped}
	if how != "" {
		e.phase, e.text = failed, how
	} else if err != nil && *err != nil {
		e.phase, e.text = failed, textOf(*err)
	}
	r := theReporter()
	r.add(e)
	if how == "panic" {
		r.flush(100 * time.Millisecond)
	}
}

// unwinding returns "panic" or "runtime.Goexit" if one of them is unwinding the stack, and otherwise "". It
// inspects the stack because calling recover would change the program's crash output. Only End may call it,
// because it skips exactly 3 frames: runtime.Callers, itself and End.
func unwinding() string {
	var pc [1]uintptr
	f, _ := runtime.CallersFrames(pc[:runtime.Callers(3, pc[:])]).Next()
	switch f.Function {
	case "runtime.gopanic":
		return "panic"
	case "runtime.Goexit":
		return f.Function
	}
	return ""
}

// messageID calls the function id and returns its result, or "" if the result is too long or not valid UTF-8.
// It also returns "" after a panic, for example on a nil message, because inserted code must never crash the
// program.
func messageID(id func() string) (text string) {
	if id == nil {
		return ""
	}
	defer func() {
		if recover() != nil {
			text = ""
		}
	}()
	if text = id(); len(text) > maxName || !utf8.ValidString(text) {
		return ""
	}
	return text
}

// textOf returns err's text, or a replacement if the Error method panics.
func textOf(err error) (text string) {
	defer func() {
		if recover() != nil {
			text = "an error whose text panics"
		}
	}()
	text = err.Error()
	return text[:min(len(text), maxText)]
}

var (
	count atomic.Uint64
	birth = time.Now().UnixNano()
)

// unnamed generates a unique id for a message that has none.
func unnamed() string {
	return "unnamed-" + strconv.FormatInt(birth, 36) + "-" + strconv.Itoa(os.Getpid()) + "-" + strconv.FormatUint(count.Add(1), 10)
}

// Flush waits up to 100 ms until all queued events have been sent to interlok-ha. The weave tool makes the
// program's main function defer a call to Flush.
func Flush() {
	if r := theReporter(); r != nil {
		r.flush(100 * time.Millisecond)
	}
}
