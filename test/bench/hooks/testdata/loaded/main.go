// Loaded is a program with package ha whose master works at the full rate. It logs the first and the last success of
// each term. It uses only released names, so that it compiles with an earlier release too.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/profiler"
)

var (
	delivers = flag.Bool("deliver", false, "deliver messages in place of writing entries")

	cluster *ha.Cluster
	joined  = make(chan struct{}) // It is closed once cluster is set.
)

func ship(ctx context.Context) error {
	_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (string, error) { return "receipt", nil })
	return err
}

// operation returns the function that does the n-th piece of a term's work.
func operation(ctx context.Context, m *instance.Master) func(n int64) error {
	if *delivers {
		orders := m.Profiler().Workflow("orders")
		term := time.Now().UnixNano()
		return func(n int64) error { return orders.Deliver(ctx, fmt.Sprint(term, "-", n), ship) }
	}

	value := make([]byte, 200)
	return func(n int64) error { return cluster.Put(ctx, strconv.FormatInt(n%100_000, 10), value) }
}

func work(ctx context.Context, m *instance.Master) error {
	<-joined
	do := operation(ctx, m)

	var count, last atomic.Int64
	var callers sync.WaitGroup
	for range 64 {
		callers.Go(func() {
			for ctx.Err() == nil {
				if do(count.Add(1)) != nil {
					continue
				}
				if now := time.Now().UnixNano(); last.Swap(now) == 0 {
					fmt.Println("first-success", now)
				}
			}
		})
	}

	callers.Wait()
	fmt.Println("last-success", last.Load())
	return nil
}

func main() {
	cfg := ha.Config{Log: slog.New(slog.NewJSONHandler(os.Stderr, nil)), Work: work}
	flag.String("log-format", "", "is ignored")
	for name, prefix := range map[string]string{"name": "failover.name=", "cluster": "failover.cluster=", "set": ""} {
		flag.Func(name, "is that of interlok-ha run", func(value string) error {
			cfg.Set = append(cfg.Set, prefix+value)
			return nil
		})
	}
	flag.Parse()

	var err error
	if cluster, err = ha.Join(context.Background(), cfg); err != nil {
		log.Fatal(err)
	}
	close(joined)

	<-cluster.Done()
	log.Fatal(cluster.Close())
}
