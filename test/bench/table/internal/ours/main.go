// Ours is the timed program in Go. It compiles with the last release too.
//
// With the argument "ha" it is an instance, and takes the flags of `interlok-ha run`. Otherwise it is the command of an
// instance, and its argument is the path of the program interlok-ha.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"maps"
	"os"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

func main() {
	if os.Args[1] == "ha" {
		log.Fatal(embedded(os.Args[2:]))
	}
	log.Fatal(command(os.Args[1]))
}

func command(program string) error {
	ctx := context.Background()
	p, err := profiler.Connect(ctx)
	if err != nil {
		return err
	}
	go func() { log.Fatal(flow.Run(ctx, workflows...)) }()

	works := libraryWorks(ctx, p)
	maps.Copy(works, clientWorks(program, os.Getenv("INTERLOK_HA_SOCKET")))
	return turn.Serve(works)
}

func embedded(args []string) error {
	joined := make(chan *ha.Cluster, 1)
	cfg := ha.Config{Log: slog.New(slog.NewJSONHandler(os.Stderr, nil)), Workflows: workflows}
	cfg.Work = func(ctx context.Context, m *instance.Master) error {
		works := libraryWorks(ctx, m.Profiler())
		store := sharedMap(ctx, <-joined)
		works["put"], works["get"] = store.Puts, store.Gets
		return turn.Serve(works)
	}

	flag.String("log-format", "", "is ignored")
	for name, prefix := range map[string]string{"name": "failover.name=", "cluster": "failover.cluster=", "set": ""} {
		flag.Func(name, "is that of interlok-ha run", func(value string) error {
			cfg.Set = append(cfg.Set, prefix+value)
			return nil
		})
	}
	_ = flag.CommandLine.Parse(args) // An error ends the process.

	c, err := ha.Join(context.Background(), cfg)
	if err != nil {
		return err
	}
	joined <- c

	<-c.Done()
	return c.Close()
}

func sharedMap(ctx context.Context, c *ha.Cluster) turn.Store {
	return turn.Store{
		Put: func(key, value string) error { return c.Put(ctx, key, []byte(value)) },
		Get: func(key, want string) error {
			if value, _ := c.Get(ctx, key); string(value) != want {
				return turn.Want("the value", string(value), want, nil)
			}
			return nil
		},
	}
}
