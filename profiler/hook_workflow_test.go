package profiler_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// countingProducer returns a handler that calls a producer, and ignores its error.
func countingProducer(p *profiler.Profiler, published *int) func(context.Context) error {
	return func(ctx context.Context) error {
		_ = p.Producer("ship").Do(ctx, "", func(context.Context) error {
			*published++
			return nil
		})
		return nil
	}
}

func TestDeclarationDecidesWhatARepeatedIDPublishes(t *testing.T) {
	for name, tt := range map[string]struct {
		options []profiler.StepOption
		want    int
	}{
		"Once":    {[]profiler.StepOption{profiler.Once()}, 1},
		"Again":   {[]profiler.StepOption{profiler.Again()}, 3},
		"neither": {nil, 0},
	} {
		p := inMemory()
		published := 0
		for range 3 {
			_ = p.Workflow("job", tt.options...).Do(t.Context(), "nightly", countingProducer(p, &published))
		}
		if published != tt.want {
			t.Errorf("with %s, three runs have published %d times, want %d", name, published, tt.want)
		}
	}
}

func TestUndeclaredWorkflowFailsEvenIfItIgnoresTheRefusal(t *testing.T) {
	p := inMemory()
	published := 0
	handle := countingProducer(p, &published)

	err := p.Workflow("orders").Do(t.Context(), "o-1", handle)
	if err == nil || !strings.Contains(err.Error(), "profiler.Once()") || !strings.Contains(err.Error(), "Again") {
		t.Errorf("the workflow returns %v, want an error that names both options", err)
	}

	err = p.Workflow("orders", profiler.Once()).Do(t.Context(), "o-1", handle)
	if err != nil || published != 1 {
		t.Errorf("with Once, the message returns %v and has published %d times, want nil and 1", err, published)
	}
}

func TestWorkflowWithOnlyServicesNeedsNoDeclaration(t *testing.T) {
	p := inMemory()
	err := p.Workflow("quotes").Do(t.Context(), "q-1", func(ctx context.Context) error {
		return p.Service("price").Do(ctx, "", func(context.Context) error { return nil })
	})
	if err != nil {
		t.Errorf("the workflow returns %v, want nil", err)
	}
}

func TestBeginReturnsTheRefusalOfAProducer(t *testing.T) {
	p := inMemory()
	ctx, workflow, err := p.Workflow("orders").Begin(t.Context(), "o-1")
	if err != nil {
		t.Fatal(err)
	}

	refused, _, why := p.Producer("ship").Begin(ctx, "")
	if why == nil || !errors.Is(context.Cause(refused), why) {
		t.Errorf("Begin = %v, and its context ends with %v, want the same error", why, context.Cause(refused))
	}
	if workflow.End(&err); err == nil {
		t.Error("End reports success, although the producer was refused")
	}
}

func TestOnceFailsWithoutALedger(t *testing.T) {
	p, stop := listen()
	defer stop()

	published := 0
	err := p.Workflow("orders", profiler.Once()).Do(t.Context(), "o-1", countingProducer(p, &published))
	if err == nil || published > 0 {
		t.Errorf("the workflow returns %v and has published %d times, want an error and 0", err, published)
	}
}

func TestOverlongIDIsNoDuplicate(t *testing.T) {
	orders := inMemory().Workflow("orders", profiler.Once())
	err := orders.Do(t.Context(), strings.Repeat("x", 2000), func(context.Context) error { return nil })
	if err == nil || errors.As(err, new(*profiler.DuplicateError)) {
		t.Errorf("the workflow returns %v, want an error that is no DuplicateError", err)
	}
}
