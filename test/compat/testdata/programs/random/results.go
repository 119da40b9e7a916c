package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"

	"github.com/interlok-ha/interlok-ha/profiler"
)

var cycles = flag.Bool("cycles", false, "also draw results with a cycle that JSON does not follow")

// receipt is the simplest result of an effect. It shows which delivery has reached the receiver.
type receipt struct {
	Round  string
	Amount any
}

// invoice has pointers, embedded structs and maps, and fields that JSON leaves out.
type invoice struct {
	receipt
	*Address
	Discount *int
	Previous *invoice `json:",omitempty"`
	Lines    map[int]*receipt
	Draft    string `json:"-"`
	internal int
}

// Address is exported, because JSON cannot decode into an embedded pointer otherwise.
type Address struct{ Town string }

// Order and customer refer to each other.
type Order struct {
	Round    string
	Customer *customer
	Metadata map[string]any
}

type customer struct{ Orders []*Order }

// view hides the customer of an order by a name, so JSON does not follow the cycle.
type view struct {
	*Order
	Customer string
}

// call is the body of an effect.
type call func(ctx context.Context, key string) error

// runEffect runs an effect with a drawn type of result, and describes what the handler gets. An effect has the same
// type in each delivery.
func (d delivery) runEffect(ctx context.Context, name string, body call) (string, error) {
	types := "receipt receipt receipt pointer nil invoice invoice map view"
	if *only050 {
		types = "receipt"
	}

	switch diceFor(d.seed, d.id, "result", name).pick(types) {
	case "pointer":
		return effectWith(ctx, name, body, &receipt{d.round, int64(1<<53 + 1)})
	case "nil":
		return effectWith(ctx, name, body, (*invoice)(nil))
	case "invoice":
		return effectWith(ctx, name, body, d.drawInvoice(name))
	case "map":
		return effectWith(ctx, name, body, map[string]any{d.round: d.drawInvoice(name), "tags": []string{}})
	case "view":
		return effectWith(ctx, name, body, d.drawView())
	}
	return effectWith(ctx, name, body, receipt{d.round, 7})
}

func (d delivery) drawInvoice(name string) invoice {
	luck := d.dice("invoice", name)
	drawn := invoice{receipt: receipt{d.round, 7}, Draft: "draft", internal: luck.IntN(2)}

	if luck.oneIn(2) {
		drawn.Address = &Address{"Leeds"}
		drawn.Discount = new(luck.IntN(3))
	}
	if luck.oneIn(2) {
		drawn.Lines = map[int]*receipt{1: {"line", 1.5}, 2: nil}
	}
	if luck.oneIn(3) {
		drawn.Previous = new(d.drawInvoice(name + " before"))
	}
	return drawn
}

func (d delivery) drawView() view {
	buyer := new(customer)
	for range 6 {
		order := &Order{Round: d.round, Metadata: map[string]any{"items": 2}}
		if *cycles {
			order.Customer = buyer
		}
		buyer.Orders = append(buyer.Orders, order)
	}
	return view{buyer.Orders[0], "ann"}
}

// effectWith runs an effect that returns the given result, and describes what the handler gets.
func effectWith[T any](ctx context.Context, name string, body call, result T) (string, error) {
	got, err := profiler.Effect(ctx, name[:1], name[1:], func(ctx context.Context, key string) (T, error) {
		return result, body(ctx, key)
	})

	text, _ := json.Marshal(got) // Each of these types has a form in JSON.
	return string(text) + beyondJSON(got), err
}

// beyondJSON describes what a handler can see of a result, and its JSON does not show.
func beyondJSON(result any) string {
	switch r := result.(type) {
	case receipt:
		return fmt.Sprintf(" with a %T", r.Amount)
	case invoice:
		return fmt.Sprintf(" with a %T, %q and %d", r.Amount, r.Draft, r.internal)
	case map[string]any:
		return fmt.Sprintf(" with a %T", r["tags"])
	case view:
		return fmt.Sprintf(" with a customer: %v", r.Order != nil && r.Order.Customer != nil)
	}
	return ""
}
