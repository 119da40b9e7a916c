// Command fanout fetches and stores pages, two at a time.
package main

import (
	"context"
	"fmt"
	"log"
	"os/signal"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
)

var fanout = flow.Define("fanout", func(ctx context.Context, pages []string) ([]string, error) {
	return flow.Map(ctx, pages, 2, func(ctx context.Context, page string) (string, error) {
		if _, err := do(ctx, "fetch "+page); err != nil {
			return "", err
		}
		if err := flow.Sleep(ctx, time.Second); err != nil { // a rate limit
			return "", err
		}
		return do(ctx, "store "+page)
	})
})

func do(ctx context.Context, what string) (string, error) {
	return flow.Step(ctx, what, func(ctx context.Context) (string, error) {
		_, err := fmt.Println(flow.Key(ctx), what)
		return what, err
	})
}

func main() {
	if err := fanout.Submit(context.Background(), "1", []string{"a", "b", "c"}); err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := flow.Run(ctx, fanout)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}
