package profiler

import "context"

// Begin starts the step for the message with the given id, and returns the context that the step should use. An empty
// id means the message in ctx; if there is none, a workflow generates an id. Each Begin needs one End:
//
//	ctx, span, err := step.Begin(ctx, id)
//	if err != nil {
//		return err
//	}
//	defer span.End(&err)
//
// A workflow or a producer can be refused, as [Step.Do] describes. Its work must not run then. The span is the zero
// value, and the returned context is cancelled with the error as its cause.
func (s *Step) Begin(ctx context.Context, id string) (_ context.Context, sp Span, err error) {
	if s != nil { // the compiler inlines this function, so a disabled step costs no call
		ctx, sp, err = s.BeginPayload(ctx, id, nil)
	}
	return ctx, sp, err
}

// BeginPayload is like Begin, but also takes the message's content. The content is copied and kept only if the step is
// a workflow and Config.Payload is set.
func (s *Step) BeginPayload(ctx context.Context, id string, payload []byte) (context.Context, Span, error) {
	if s == nil {
		return ctx, Span{}, nil
	}

	ctx, sp, err := s.enter(ctx, id, payload)
	if err != nil {
		failIfProducerRefused(ctx, err)
		if s.kind == Workflow {
			ctx = context.WithValue(ctx, refusedWorkflowKey{}, s)
		}

		// If ctx has ended, its cause would hide err.
		refused, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
		cancel(err)
		return refused, Span{}, err
	}
	return ctx, sp, nil
}

// refusedWorkflowKey marks the context of a workflow that Begin has refused. If its caller goes on all the same, the
// producers are refused too, because nothing would record them.
type refusedWorkflowKey struct{}

// enter begins the step, or returns why it must not run. The caller need not end the span after an error.
func (s *Step) enter(ctx context.Context, id string, payload []byte) (context.Context, Span, error) {
	if ctx == nil {
		ctx = context.Background()
	}

	if s.stored {
		ctx, sp := s.enterStored(ctx, id, payload)
		return ctx, sp, nil
	}
	if a := s.attemptAround(ctx, id); a != nil {
		return a.enter(ctx, s)
	}

	if s.remember > 0 && s.repetition != duplicate {
		s.warnOfRemember("this hook skips no done message; add Once, or use Deliver")
	}
	if s.kind == Workflow {
		return s.enterWorkflow(ctx, id, payload)
	}
	return s.enterStep(ctx, id)
}

// Do runs fn as this step, and returns its error. An empty id means the message in ctx. A panic or runtime.Goexit in fn
// is recorded, and then continues.
//
// A producer inside a workflow calls fn only when its start is committed, so every later master knows that it may have
// published. A workflow in which a producer has begun returns only when its end is committed. If that commit fails, the
// workflow returns an error although fn has succeeded, and the message may still be in flight on the next master. So
// acknowledge a message to its source only after nil.
//
// Do returns an error without calling fn in these cases:
//
//   - The step is a producer inside a workflow, or a workflow made with [Once], and the cluster cannot record its
//     start. For example, this instance is not master, or an operator has cancelled the message.
//   - The step is a producer inside a workflow that has neither [Once] nor [Again]. The workflow then fails too.
//   - The step is a workflow, the program is in warm standby, and it or ctx ends before the instance is master.
//   - The step is a workflow, and the message is being processed already, or [Once] finds it done. The error is or
//     wraps a [*DuplicateError].
//   - The step is a producer inside [Step.Deliver], but outside any [Effect]. The delivery then fails too.
//   - The step was made with [Fence], which describes further cases.
//
// Do skips no step. To skip what an earlier attempt has completed, use Deliver and Effect.
func (s *Step) Do(ctx context.Context, id string, fn func(ctx context.Context) error) error {
	if s == nil {
		return fn(ctx)
	}
	return s.run(ctx, id, nil, fn)
}

// run implements Do and Wrap for a step that is not nil.
func (s *Step) run(ctx context.Context, id string, payload []byte, fn func(ctx context.Context) error) error {
	ctx, sp, err := s.enter(ctx, id, payload)
	if err != nil {
		failIfProducerRefused(ctx, err)
		return err
	}

	if err = sp.Run(func() error { return fn(ctx) }); err == nil && sp.run != nil {
		return sp.finish(Completed, "", outcomeKnown)
	}
	return err
}

// Wrap returns a function that calls fn as this step, like [Step.Do]. The id comes from the message's method ID. If
// Config.Payload is set and the message has a method Payload() []byte, a workflow also keeps the bytes that this method
// returns.
func Wrap[M interface{ ID() string }](
	s *Step, fn func(ctx context.Context, m M) error,
) func(ctx context.Context, m M) error {
	return WrapID(s, M.ID, fn)
}

// WrapID does the same as [Wrap] for messages of any type. The function id returns the id of a message.
func WrapID[M any](
	s *Step, id func(M) string, fn func(ctx context.Context, m M) error,
) func(ctx context.Context, m M) error {
	if s == nil {
		return fn
	}

	keep := s.kind == Workflow && s.profiler.cfg.Payload
	return func(ctx context.Context, m M) error {
		var payload []byte
		if keep {
			if with, ok := any(m).(interface{ Payload() []byte }); ok {
				payload = with.Payload()
			}
		}
		return s.run(ctx, id(m), payload, func(ctx context.Context) error { return fn(ctx, m) })
	}
}
