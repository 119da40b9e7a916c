package flow_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

type payment struct{ cents int }

func wantLostCents(t *testing.T, what string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "value.cents") || strings.Contains(err.Error(), "1999") {
		t.Errorf("%s gives the error %v, want one with the field but without its value", what, err)
	}
}

func TestValueThatJSONWouldChangeIsAnError(t *testing.T) {
	pay := func(context.Context) (payment, error) { return payment{1999}, nil }
	child := flow.Define("child", func(context.Context, payment) (int, error) { return 0, nil })

	for what, body := range map[string]func(context.Context) (payment, error){
		"the result of a workflow": pay,
		"the result of a step":     func(ctx context.Context) (payment, error) { return flow.Step(ctx, "pay", pay) },
		"the input of a child": func(ctx context.Context) (payment, error) {
			_, err := child.Call(ctx, payment{1999})
			return payment{}, err
		},
	} {
		w := flow.Define("w", func(ctx context.Context, _ int) (payment, error) { return body(ctx) })
		_, err := flowtest.Run(t, w, 0, flowtest.With(child))
		wantLostCents(t, what, err)
		if !errors.Is(err, flow.ErrGivenUp) {
			t.Errorf("%s gives the error %v, want ErrGivenUp", what, err)
		}
	}

	ctx := flowtest.New(t, flowtest.With(child)).Context()
	wantLostCents(t, "an input", child.Start(ctx, "1", payment{1999}))
	wantLostCents(t, "a signal", flow.Signal[payment]("paid").Send(ctx, child, "1", "bank", payment{1999}))
}
