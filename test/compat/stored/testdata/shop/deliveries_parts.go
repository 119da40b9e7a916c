package main

import (
	"context"
	"errors"
	"iter"
	"strings"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
)

// priceList has a quoted name behind a blank, and a row whose values are all empty.
const priceList = `price, "item"
1,cup
"", ""
2,pot
3,pan
`

// prices returns the first column of priceList.
func prices() iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for row, err := range folder.Rows(strings.NewReader(priceList), "price", `"item"`) {
			if !yield(row["price"], err) {
				return
			}
		}
	}
}

// post calls a receiver for each price. The price 2 goes to the given receiver, and the others succeed.
func (d delivery) post(receiver func(call) (string, error)) error {
	return profiler.Each(d.ctx, "post", prices(), 1, func(ctx context.Context, key, price string) (err error) {
		c := call{d.workflow, profiler.ID(ctx), "post", key, "price=" + price}
		if price == "2" {
			_, err = receiver(c)
		} else {
			_, err = c.succeed()
		}
		return err
	})
}

func init() {
	handle("lists", func(d delivery) error { return d.post(call.hang) })

	// One part is rejected, and goes on after an operator's retry.
	handle("corrections", func(d delivery) error {
		rejection := profiler.Permanent(errors.New("too cheap"))
		return d.post(func(c call) (string, error) { return c.failAtFirst(rejection) })
	})

	// An earlier release keeps no digest of a rejected item, so its part may have to wait for a second delivery.
	deliver := starters["corrections"]
	starters["corrections"] = func(ctx context.Context, id string) error {
		if err := deliver(ctx, id); err == nil || profiler.IsPermanent(err) {
			return err
		}
		return deliver(ctx, id)
	}
}
