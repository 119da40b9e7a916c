package flow_test

import (
	"context"
	"errors"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

func TestStartWithAnotherInputDiffers(t *testing.T) {
	w := flow.Define("w", func(_ context.Context, item string) (string, error) { return item, nil })
	ctx := flowtest.New(t, flowtest.With(w)).Context()

	if err := errors.Join(w.Start(ctx, "1", "kettle"), w.Submit(ctx, "1", "kettle")); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{w.Start(ctx, "1", "piano"), w.Submit(ctx, "1", "piano")} {
		if !errors.Is(err, flow.ErrDiffers) {
			t.Errorf("a start with another input gives the error %v, want ErrDiffers", err)
		}
	}
}
