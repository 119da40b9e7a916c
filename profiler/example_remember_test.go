package profiler_test

import (
	"context"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func ExampleRemember() {
	// The sender repeats a webhook for up to three days.
	payments := inMemory().Workflow("payments", profiler.Remember(72*time.Hour))
	book := func(ctx context.Context) error {
		fmt.Println("booking", profiler.ID(ctx))
		return nil
	}
	for range 2 {
		fmt.Println(payments.Deliver(context.Background(), "p-17", book))
	}
	// Output:
	// booking p-17
	// <nil>
	// <nil>
}
