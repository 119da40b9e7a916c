// Command mirrored shows the whole design in one program. The master handles orders inside the hooks of a workflow, a
// service and a producer, and every instance prints its own copy of FAILOVER_CACHE. README.md says how to run three
// instances, and what to look for when you kill the master.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/node"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	// Open creates broadcast.Service, listen.Service, the election and the cache from the settings.
	instance, err := node.Open(node.Config{
		File:    "bootstrap.properties",
		Environ: os.Environ(), // variables such as INTERLOK_HA_FAILOVER_NAME override the file
		Keeper:  true,         // a second process announces a crash, so that a slave takes over at once
		Log:     zerolog.New(node.NewLogWriter(os.Stderr, nil)).Level(zerolog.WarnLevel),
	}, work)
	if err != nil {
		log.Fatal(err)
	}

	go showCache(ctx, instance)

	if err := instance.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

// work runs while this instance is master. Its context ends when the term ends.
func work(ctx context.Context, master *node.Master) error {
	orders := master.Profiler().Workflow("orders")
	check := master.Profiler().Service("check")

	handle := func(ctx context.Context) error {
		// A service is timed and reported, and runs again at each attempt.
		if err := check.Do(ctx, "", validate); err != nil {
			return err
		}

		// An effect is a producer that every master skips once it has completed.
		_, err := profiler.Effect(ctx, "publish", "", publish)
		return err
	}

	// This loop stands in for a broker, which offers all orders to each new master. Deliver skips those that are done.
	for n := 1; n <= 1000 && ctx.Err() == nil; n++ {
		id := fmt.Sprint("o-", n)
		if err := orders.Deliver(ctx, id, handle); err != nil {
			log.Println(id, "has failed:", err)
		}
	}

	// Resume tries the failed orders again until the term ends.
	return orders.Resume(ctx, handle)
}

func validate(ctx context.Context) error {
	log.Println("checking", profiler.ID(ctx))
	return nil
}

// publish stands in for a call to another system, which recognises a repeated call by its idempotency key.
func publish(ctx context.Context, key string) (any, error) {
	log.Println("publishing", profiler.ID(ctx), "with the key", key)

	select {
	case <-time.After(3 * time.Second): // this gives you time to kill the master
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// showCache prints each change of a message in this instance's copy of FAILOVER_CACHE, also on a slave.
func showCache(ctx context.Context, instance *node.Node) {
	messages, err := instance.Cache("FAILOVER_CACHE")
	if err != nil {
		log.Fatal(err)
	}

	shown := map[string]string{}
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		for _, entry := range messages.List("", 0, nil) {
			message, err := mirror.Unmarshal(entry.Value)
			if err != nil {
				continue // the entry is not a message
			}

			state := fmt.Sprintf("%s at %s, attempt %d", message.State, message.Step, message.Attempts)
			if state != shown[message.ID] {
				shown[message.ID] = state
				log.Printf("FAILOVER_CACHE on this %s: %s is %s", instance.Status().Instance.Role, message.ID, state)
			}
		}
	}
}
