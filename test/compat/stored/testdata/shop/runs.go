package main

import (
	"context"
	"errors"
	"log"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

// ages outlasts every test of a recording.
const ages = 100 * 365 * 24 * time.Hour

// run is a run of a workflow, or one of its branches.
type run struct {
	ctx      context.Context
	workflow string
}

// step calls a receiver in a step.
func (r run) step(name, argument string, receiver func(call) (string, error)) (string, error) {
	return flow.Step(r.ctx, name, func(ctx context.Context) (string, error) {
		return receiver(call{r.workflow, flow.ID(ctx), name, flow.Key(ctx), argument})
	})
}

// sell has a step that completes, and then one that stays open.
func (r run) sell(item string) (string, error) {
	receipt, err := r.step("charge", item, call.succeed)
	if err != nil {
		return "", err
	}
	return r.step("ship", receipt, call.hang)
}

// define adds a workflow whose runs get the input "kettle".
func define(
	name string, fn func(r run, item string) (string, error), options ...flow.Option,
) *flow.Workflow[string, string] {
	w := flow.Define(name, func(ctx context.Context, item string) (string, error) {
		return fn(run{ctx, name}, item)
	}, options...)

	definitions = append(definitions, w)
	starters[name] = func(ctx context.Context, id string) error {
		// A repeated start has to succeed too, because it has the same input.
		if err := w.Start(ctx, id, "kettle"); err != nil {
			log.Fatal(err)
		}
		return nil
	}
	return w
}

var sales = define("sales", run.sell)

// A run of rebates fails permanently, and goes on after an operator's retry.
var _ = define("rebates", func(r run, item string) (string, error) {
	receipt, err := r.step("charge", item, call.succeed)
	if err != nil {
		return "", err
	}
	return r.step("credit", receipt, func(c call) (string, error) {
		return c.failAtFirst(flow.Permanent(errors.New("the account is locked")))
	})
})

// A run of catalogues has so large a result that its journal continues in a further entry.
var _ = define("catalogues", func(r run, _ string) (string, error) {
	text, err := flow.Step(r.ctx, "print", func(context.Context) (string, error) {
		return strings.Repeat("kettle ", 5000), nil
	})
	if err != nil {
		return "", err
	}
	return r.sell(strconv.Itoa(len(text)))
})

var _ = define("reminders", func(r run, item string) (string, error) {
	if _, err := r.step("charge", item, call.succeed); err != nil {
		return "", err
	}
	return "", flow.Sleep(r.ctx, ages)
})
