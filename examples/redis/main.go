// Command redis runs a workflow for each entry of the Redis stream "orders". orders.py does the same in Python.
// Start it on each of three machines, with the same key file, and add an order:
//
//	redis -redis redis://192.0.2.9 -key key -peers 192.0.2.1,192.0.2.2,192.0.2.3
//	redis-cli -h 192.0.2.9 XADD orders '*' item book cents 1200
//
// An entry is acknowledged only after Start has committed its run, so Redis or the cluster always has the order. If
// the master dies in between, the next one reads the entry again, and Start does nothing, because the id is the same.
// Trim only entries that are acknowledged. The id of an entry that is no order goes to the set "rejected", because
// it would otherwise hold up all later ones.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
)

// db also stands for the bank and the carrier, which accept each idempotency key once.
var db *redis.Client

var orders = flow.Define("orders", func(ctx context.Context, cents int64) (string, error) {
	payment, err := flow.Step(ctx, "charge", func(ctx context.Context) (string, error) {
		return flow.Key(ctx), db.HSetNX(ctx, "charges", flow.Key(ctx), cents).Err()
	})
	if err != nil {
		return "", err
	}
	return flow.Step(ctx, "ship", func(ctx context.Context) (string, error) {
		return flow.Key(ctx), db.HSetNX(ctx, "parcels", flow.Key(ctx), payment).Err()
	})
})

func main() {
	url := flag.String("redis", "redis://localhost", "URL of the Redis server")
	key := flag.String("key", "key", "file with the key of the cluster")
	peers := flag.String("peers", "", "the three machines, with commas between them; not needed with multicast")
	flag.Parse()

	options, err := redis.ParseURL(*url)
	if err != nil {
		log.Fatal("-redis: ", err)
	}
	db = redis.NewClient(options)

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	c, err := ha.Join(ctx, ha.Config{
		Cluster:   "shop",
		Quorum:    2,
		Peers:     strings.FieldsFunc(*peers, func(r rune) bool { return r == ',' }),
		KeyFile:   *key,
		Workflows: []flow.Definition{orders},
		Work:      consume,
	})
	if err == nil {
		<-c.Done()
		err = c.Close()
	}
	if err != nil {
		log.Fatal(err)
	}
}

// consume runs while this instance is master.
func consume(ctx context.Context, _ *instance.Master) error {
	conn := redis.NewClient(db.Options())
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // the context alone would not end a blocking read

	for ctx.Err() == nil {
		if err := forward(ctx, conn); err != nil && ctx.Err() == nil {
			log.Print("the orders wait: ", err)
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	}
	return nil
}

// accept starts the run for an entry, or rejects it. It passes on only what it has checked, because Start refuses a
// large input each time.
func accept(ctx context.Context, conn *redis.Client, entry redis.XMessage) error {
	cents, err := strconv.ParseInt(fmt.Sprint(entry.Values["cents"]), 10, 64)
	if err != nil {
		log.Printf("the entry %s is rejected, because its cents are no number", entry.ID)
		return conn.SAdd(ctx, "rejected", entry.ID).Err()
	}
	return orders.Start(ctx, entry.ID, cents)
}

// forward starts the runs for some entries. All masters read as the same consumer, so "0" returns the entries that any
// of them has left unacknowledged, and ">" returns new ones.
func forward(ctx context.Context, conn *redis.Client) error {
	err := conn.XGroupCreateMkStream(ctx, "orders", "shop", "0").Err()
	if err != nil && !redis.HasErrorPrefix(err, "BUSYGROUP") {
		return err
	}

	for _, from := range []string{"0", ">"} {
		streams, err := conn.XReadGroup(ctx, &redis.XReadGroupArgs{
			Group: "shop", Consumer: "master", Streams: []string{"orders", from}, Count: 100, Block: time.Second,
		}).Result()
		if errors.Is(err, redis.Nil) {
			return nil
		} else if err != nil {
			return err
		}

		for _, entry := range streams[0].Messages {
			if err := accept(ctx, conn, entry); err != nil {
				return err
			}
			if err := conn.XAck(ctx, "orders", "shop", entry.ID).Err(); err != nil {
				return err
			}
		}
	}
	return nil
}
