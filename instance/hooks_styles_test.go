package instance

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminserver"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// style is a way in which a program of TestHooksModel tells the instance about an attempt.
type style int

const (
	posted    style = iota // as requests to /v1/steps
	wrapped                // with the hooks of a workflow and its producers
	delivered              // with Deliver and Effect
)

func (s style) String() string { return [...]string{"posted", "wrapped", "delivered"}[s] }

// modelAttempt is an attempt in progress. It runs one producer at a time.
type modelAttempt interface {
	beginProducer(name string) (runs bool, _ error)
	endProducer(succeeds bool)
	// end reports whether the program may acknowledge the message.
	end(succeeds bool) (isAcknowledged bool)
}

// begin begins an attempt, and returns nil if it must not run.
func (m *hooksMember) begin(workflow, id string, s style, once bool) (modelAttempt, error) {
	if s == posted {
		a := &postedAttempt{steps: m.steps, workflow: workflow, id: id}
		_, err := a.post(admin.Step{Kind: admin.StepWorkflow, Step: workflow, Phase: admin.StepStarted, Once: &once})
		if err != nil {
			return nil, err
		}
		return a, nil
	}

	options := []profiler.StepOption{profiler.Again()}
	if once && s == wrapped {
		options[0] = profiler.Once()
	}
	orders := m.profiler.Workflow(workflow, options...)

	if s == wrapped {
		return startHandler(id, orders.Do, func(ctx context.Context, name string, work func() error) error {
			return m.profiler.Producer(name).Do(ctx, "", func(context.Context) error { return work() })
		})
	}

	deliver := func(ctx context.Context, id string, handler func(context.Context) error) error {
		return orders.Deliver(ctx, id, handler)
	}
	return startHandler(id, deliver, func(ctx context.Context, name string, work func() error) error {
		_, err := profiler.Effect(ctx, name, "", func(context.Context, string) (int, error) { return 0, work() })
		return err
	})
}

// postedAttempt reports its steps without the field fence.
type postedAttempt struct {
	steps                  adminserver.Steps
	workflow, id, producer string
}

func (a *postedAttempt) post(st admin.Step) (admin.StepsAnswer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	st.ID = a.id
	return a.steps.Report(ctx, []admin.Step{st})
}

func (a *postedAttempt) beginProducer(name string) (runs bool, _ error) {
	a.producer = name
	answer, err := a.post(admin.Step{Kind: admin.StepProducer, Step: name, Phase: admin.StepStarted})
	return err == nil && answer.Fence != nil, err
}

func (a *postedAttempt) endProducer(succeeds bool) {
	_, _ = a.post(admin.Step{Kind: admin.StepProducer, Step: a.producer, Phase: phaseOf(succeeds)})
}

func (a *postedAttempt) end(succeeds bool) bool {
	_, err := a.post(admin.Step{Kind: admin.StepWorkflow, Step: a.workflow, Phase: phaseOf(succeeds)})
	return succeeds && err == nil
}

func phaseOf(succeeds bool) string {
	if succeeds {
		return admin.StepCompleted
	}
	return admin.StepFailed
}

// handlerAttempt is a handler in Go, which runs in a goroutine and waits for the test before each step.
type handlerAttempt struct {
	producers chan string // receives the next producer, and is closed for the end of the handler
	outcomes  chan error  // receives what the running producer or the handler returns
	entered   chan struct{}
	returned  chan error // has the result of the producer or the workflow
}

func startHandler(
	id string,
	workflow func(ctx context.Context, id string, handler func(context.Context) error) error,
	produce func(ctx context.Context, name string, work func() error) error,
) (modelAttempt, error) {
	a := &handlerAttempt{make(chan string), make(chan error), make(chan struct{}), make(chan error)}
	work := func() error {
		a.entered <- struct{}{}
		return <-a.outcomes
	}

	go func() {
		a.returned <- workflow(context.Background(), id, func(ctx context.Context) error {
			a.entered <- struct{}{}
			for name := range a.producers {
				a.returned <- produce(ctx, name, work)
			}
			return <-a.outcomes
		})
	}()

	if runs, err := a.await(); !runs {
		return nil, err
	}
	return a, nil
}

// await waits until the program's function is entered, or the hook returns without calling it.
func (a *handlerAttempt) await() (runs bool, _ error) {
	select {
	case <-a.entered:
		return true, nil
	case err := <-a.returned:
		return false, err
	}
}

func (a *handlerAttempt) beginProducer(name string) (runs bool, _ error) {
	a.producers <- name
	return a.await()
}

func (a *handlerAttempt) endProducer(succeeds bool) { _ = a.finish(succeeds) }

func (a *handlerAttempt) end(succeeds bool) bool {
	close(a.producers)
	return a.finish(succeeds) == nil
}

// finish lets the function that waits return, and returns the result of its hook.
func (a *handlerAttempt) finish(succeeds bool) error {
	if succeeds {
		a.outcomes <- nil
	} else {
		a.outcomes <- errNoStock
	}
	return <-a.returned
}
