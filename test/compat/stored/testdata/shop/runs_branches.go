package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/interlok-ha/interlok-ha/flow"
)

// A run of baskets has branches. Its items are raw JSON with a character that an instance escapes in a stored result.
var _ = define("baskets", func(r run, _ string) (string, error) {
	items, err := flow.Step(r.ctx, "list", func(context.Context) ([]json.RawMessage, error) {
		return []json.RawMessage{[]byte(`"cup"`), []byte(`"pot"`)}, nil
	})
	if err != nil {
		return "", err
	}

	// This stands for a source outside the run that spells the same JSON in another way after an upgrade.
	if isFinishing {
		items = append(items, []byte(`"salt\u0026pepper"`))
	} else {
		items = append(items, []byte(`"salt&pepper"`))
	}

	results, err := flow.Map(r.ctx, items, 0, func(ctx context.Context, raw json.RawMessage) (string, error) {
		var item string
		if err := json.Unmarshal(raw, &item); err != nil {
			return "", err
		}
		return run{ctx, r.workflow}.step("ship", item, call.hang)
	})
	return fmt.Sprint(results), err
})

// A run of bundles waits for a child.
var _ = define("bundles", func(r run, item string) (string, error) { return sales.Call(r.ctx, item) })

// A run of invoices receives one signal before it ships, and another one afterwards.
var _ = define("invoices", func(r run, _ string) (string, error) {
	approver, err := flow.Signal[string]("approved").Receive(r.ctx, ages)
	if err != nil {
		return "", err
	}
	if _, err := r.sell(approver); err != nil {
		return "", err
	}

	cents, err := flow.Signal[int]("paid").Receive(r.ctx, ages)
	if err != nil {
		return "", err
	}
	return r.step("thank", fmt.Sprint(cents), call.succeed)
})
