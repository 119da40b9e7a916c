package flow_test

import (
	"context"
	"log"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

func TestRoundedIntegerIsLoggedOnceForEachType(t *testing.T) {
	const id int64 = 1234567890123456789
	type (
		event   map[string]any
		account int64
		receipt struct{ Account any }
	)
	flow.ForgetLossyTypes()

	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	events := flow.Define("events", func(ctx context.Context, _ event) (receipt, error) {
		_, _ = flow.Step(ctx, "typed", func(context.Context) (int64, error) { return id, nil })
		_, err := flow.Step(ctx, "untyped", func(context.Context) (any, error) { return account(id), nil })
		return receipt{id}, err
	})
	for range 2 {
		if _, err := flowtest.Run(t, events, event{"account": id}); err != nil {
			t.Fatal(err)
		}
	}

	for part, want := range map[string]int{
		"rounds large integers": 3,
		`of="the input of a workflow" type=flow_test.event field=value[]`:          1,
		`of="the result of a step" type=flow_test.account field=value`:             1,
		`of="the result of a workflow" type=flow_test.receipt field=value.Account`: 1,
		"123456789": 0,
	} {
		if got := strings.Count(logged.String(), part); got != want {
			t.Errorf("the log has %q %d times, want %d:\n%s", part, got, want, &logged)
		}
	}
}
