package flow_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

func TestTimeoutOfAChildShowsOnlyInAWaitWithoutOne(t *testing.T) {
	child := flow.Define("child", func(ctx context.Context, _ int) (int, error) {
		_, err := flow.Signal[int]("answer").Receive(ctx, time.Second)
		return 0, fmt.Errorf("%w: %w", io.EOF, err)
	})
	parent := flow.Define("parent", func(ctx context.Context, timeout time.Duration) (string, error) {
		c, _ := child.Spawn(ctx, 0)
		_, err := flow.Select(ctx, timeout, c.Into(new(int)))
		return fmt.Sprint(errors.Is(err, flow.ErrFailed), errors.Is(err, io.EOF), errors.Is(err, flow.ErrTimeout)), nil
	})
	for timeout, want := range map[time.Duration]string{time.Hour: "true true false", flow.Forever: "true true true"} {
		if got, err := flowtest.Run(t, parent, timeout, flowtest.With(child)); got != want {
			t.Errorf("with the timeout %v the error is ErrFailed, EOF and ErrTimeout: %s, %v", timeout, got, err)
		}
	}
}

func TestReplayFindsAChangingStepAfterATimeout(t *testing.T) {
	var calls int
	w := flow.Define("unsteady", func(ctx context.Context, _ int) (int, error) {
		if _, err := flow.Signal[int]("answer").Receive(ctx, time.Hour); !errors.Is(err, flow.ErrTimeout) {
			return 0, err
		}
		calls++
		return flow.Step(ctx, fmt.Sprint("step-", calls), func(context.Context) (int, error) { return 0, nil })
	})

	const want = "it calls another step each time"
	if _, err := flowtest.Run(t, w, 0, flowtest.Replay()); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the run ends with %v, want %q in the error", err, want)
	}
}
