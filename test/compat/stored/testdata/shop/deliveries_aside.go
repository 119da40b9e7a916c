package main

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// The messages of these workflows are set aside, and go on after an operator's retry.
func init() {
	// The result is too large to be stored, until the program is mended.
	handle("labels", func(d delivery) error {
		_, err := d.effect("print", "kettle", func(c call) (string, error) {
			if isFinishing {
				return c.succeed()
			}

			c.note("open")
			return strings.Repeat("kettle ", 10_000), nil
		})
		return err
	})

	// The handler goes on without an inner message that has failed.
	handle("crates", func(d delivery) error {
		_ = starters["failures"](d.ctx, "leftover-in-"+profiler.ID(d.ctx))
		return nil
	})
}
