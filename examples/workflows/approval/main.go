// Command approval pays an expense that is approved in time, and escalates any other.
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
)

const approved = flow.Signal[bool]("approved")

var approval = flow.Define("approval", func(ctx context.Context, seconds int) (string, error) {
	if _, err := do(ctx, "ask"); err != nil {
		return "", err
	}

	yes, err := approved.Receive(ctx, time.Duration(seconds)*time.Second)
	switch {
	case errors.Is(err, flow.ErrTimeout):
		return do(ctx, "escalate")
	case err != nil:
		return "", err
	case yes:
		return do(ctx, "pay")
	}
	return do(ctx, "decline")
})

func do(ctx context.Context, what string) (string, error) {
	return flow.Step(ctx, what, func(ctx context.Context) (string, error) {
		_, err := fmt.Println(flow.Key(ctx), what)
		return what, err
	})
}

func main() {
	if err := approval.Submit(context.Background(), "1", 3); err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := flow.Run(ctx, approval)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}
