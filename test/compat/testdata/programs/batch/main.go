// This program for 0.5.0 splits batches into inner deliveries that depend on each other, or into too many effects. A
// request's path names the handler, and is the id of the batch.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var (
	rows    *profiler.Step
	errDown = errors.New("the receiver is down")
)

// postAfterRefusal delivers two rows in parallel. The effect of the first calls wait. The second is tried until a
// planned stop refuses it, and only then is release called.
func postAfterRefusal(ctx context.Context, wait, release func()) error {
	batch := profiler.ID(ctx)
	post := func(context.Context, string) (any, error) {
		fmt.Println("waiting in", batch)
		wait()
		fmt.Println("posted", batch)
		return nil, nil
	}

	posted := make(chan error)
	go func() {
		posted <- rows.Deliver(ctx, batch+"#1", func(ctx context.Context) error {
			_, err := profiler.Effect(ctx, "post", "", post)
			return err
		})
	}()

	second := func(context.Context) error {
		if world.Has("down") {
			return errDown
		}
		return nil
	}
	err := errDown
	for ; errors.Is(err, errDown); time.Sleep(20 * time.Millisecond) {
		err = rows.Deliver(ctx, batch+"#2", second)
	}

	release()
	return errors.Join(err, <-posted)
}

func shareMutex(ctx context.Context) error {
	var mu sync.Mutex
	mu.Lock()
	return postAfterRefusal(ctx, mu.Lock, mu.Unlock)
}

func shareChannel(ctx context.Context) error {
	turn := make(chan struct{})
	return postAfterRefusal(ctx, func() { <-turn }, func() { close(turn) })
}

// cancellable runs a handler under a context of its own, as an errgroup does.
func cancellable(handler func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return handler(ctx)
	}
}

// ignoreLimit calls 1,001 effects with more than 64 KiB of results, and only prints the errors.
func ignoreLimit(ctx context.Context) error {
	post := func(context.Context, string) (string, error) { return strings.Repeat("x", 64), nil }

	var posts sync.WaitGroup
	for i := range 1001 {
		posts.Go(func() {
			if _, err := profiler.Effect(ctx, "post", fmt.Sprint(i), post); err != nil {
				fmt.Println("a row is skipped; permanent:", profiler.IsPermanent(err))
			}
		})
	}
	posts.Wait()
	return nil
}

// failAfter returns a handler that calls another, and then fails while the receiver is down.
func failAfter(handler func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := handler(ctx); err != nil || !world.Has("down") {
			return err
		}
		return errDown
	}
}

// oneRow returns a handler that delivers a row with the given result.
func oneRow(result error) func(context.Context) error {
	return func(ctx context.Context) error {
		return rows.Deliver(ctx, profiler.ID(ctx)+"#1", func(context.Context) error { return result })
	}
}

var handlers = map[string]func(context.Context) error{
	"mutex":         shareMutex,
	"channel":       shareChannel,
	"group-mutex":   cancellable(shareMutex),
	"group-channel": cancellable(shareChannel),
	"long":          failAfter(ignoreLimit),
	"rejected":      oneRow(profiler.Permanent(errors.New("rejected"))),
}

// serveWebhook completes an effect, and answers with its result. While the receiver is down, it writes no status.
func serveWebhook(w http.ResponseWriter, r *http.Request) {
	note := func(context.Context, string) (string, error) {
		fmt.Println("noted the webhook")
		return "noted", nil
	}

	result := world.Must(profiler.Effect(r.Context(), "note", "", note))
	if !world.Has("down") {
		fmt.Fprint(w, result)
	}
}

func main() {
	ctx := context.Background()
	p := world.Must(profiler.Connect(ctx))
	batches := p.Workflow("batches")
	rows = p.Workflow("rows")

	http.HandleFunc("/{handler}", func(w http.ResponseWriter, r *http.Request) {
		id := r.PathValue("handler")
		fmt.Fprint(w, batches.Deliver(ctx, id, handlers[id]))
	})

	// While the receiver is down, this batch is cut off after its first row.
	http.HandleFunc("/partial", func(w http.ResponseWriter, _ *http.Request) {
		ctx, cutOff := context.WithCancel(ctx)
		defer cutOff()
		fmt.Fprint(w, batches.Deliver(ctx, "partial", func(ctx context.Context) error {
			if err := oneRow(nil)(ctx); err != nil || !world.Has("down") {
				return err
			}
			cutOff()
			<-ctx.Done()
			return ctx.Err()
		}))
	})

	o := httphook.Options{
		Caller: func(*http.Request) string { return "ann" },
		Key:    func(*http.Request) string { return "webhook" },
	}
	http.Handle("/webhook", httphook.Middleware(p.Workflow("webhooks"), o)(http.HandlerFunc(serveWebhook)))
	world.Serve(http.DefaultServeMux)
}
