// This program has workflows whose waits change with its second release, which the file "second-release" selects.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os/signal"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var (
	isSecondRelease = world.Has("second-release")
	launched        = time.Now()
)

// wait is a call of flow.Select.
type wait struct {
	timeout time.Duration
	signals []string
}

// waitsOf returns the waits of a kind of run in this release.
func waitsOf(kind string) []wait {
	paid, settled := []string{"paid"}, []string{"settled"}
	computed := time.Hour + time.Since(launched)

	// The first wait of each list is that of the first release, and the others replace it.
	waits := map[string][]wait{
		"longer":   {{time.Hour, paid}, {2 * time.Hour, paid}},
		"shorter":  {{time.Hour, paid}, {time.Minute, paid}},
		"computed": {{computed, paid}, {computed + time.Minute, paid}},
		"renamed":  {{time.Hour, paid}, {time.Hour, settled}},
		"endless":  {{flow.Forever, paid}, {flow.Forever, settled}},
		"hurried":  {{time.Hour, paid}, {time.Minute, settled}},
		"widened":  {{time.Hour, paid}, {2 * time.Hour, []string{"settled", "paid"}}},
		"many":     {{time.Hour, []string{"a", "b", "c", "d", "paid"}}, {2 * time.Hour, paid}},
		"added":    {{time.Hour, paid}, {2 * time.Hour, settled}, {time.Hour, paid}},
		"expired":  {{0, paid}, {time.Hour, paid}},
	}[kind]

	if isSecondRelease {
		return waits[1:]
	}
	return waits[:1]
}

func announce(ctx context.Context, what any) error {
	_, err := flow.Step(ctx, "announce", func(ctx context.Context) (int, error) {
		return fmt.Println(flow.Key(ctx), what)
	})
	return err
}

var orders = flow.Define("orders", func(ctx context.Context, _ int) (bool, error) {
	for _, w := range waitsOf(flow.ID(ctx)) {
		var value string
		var cases []flow.Case
		for _, name := range w.signals {
			cases = append(cases, flow.Signal[string](name).Into(&value))
		}

		_, err := flow.Select(ctx, w.timeout, cases...)
		switch {
		case errors.Is(err, flow.ErrTimeout) && !isSecondRelease:
			return false, errors.New("the first release has a bug here")
		case errors.Is(err, flow.ErrTimeout):
			value = "timeout"
		case err != nil:
			return false, err
		}

		if err := announce(ctx, value); err != nil {
			return false, err
		}
	}
	return true, nil
}, flow.Attempts(1))

// prices reads a number. In the second release, the run "mended" also reads a text. The run "held" then waits again.
var prices = flow.Define("prices", func(ctx context.Context, _ int) (_ bool, err error) {
	var cents any
	if isSecondRelease && flow.ID(ctx) == "mended" {
		cents, err = flow.Signal[any]("cents").Receive(ctx, time.Hour)
	} else {
		cents, err = flow.Signal[int]("cents").Receive(ctx, time.Hour)
	}
	if err != nil {
		return false, err
	}

	if flow.ID(ctx) == "held" {
		if _, err := flow.Signal[any]("released").Receive(ctx, time.Hour); err != nil {
			return false, err
		}
	}
	return true, announce(ctx, cents)
})

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	fmt.Println("ready")
	if err := flow.Run(ctx, orders, prices); err != nil {
		log.Fatal(err)
	}
}
