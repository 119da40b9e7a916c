// Command orders is a small service that must be active on exactly one instance. It reads orders from a
// source, and charges and ships each of them at a sink. Run three instances of it:
// the master does the work, and if it dies, its successor completes the orders that were in flight.
//
//	orders source [-listen ADDRESS] [-every TIME] [-count N]
//	orders sink   [-listen ADDRESS]
//	orders work   -name NAME [-source ADDRESS] [-sink ADDRESS] [-set KEY=VALUE]...
//
// README.md suggests what to try. For a service of your own, copy from the function work in this file and
// from shop.Work. The source and the sink stand in for your existing queue, bank and carrier.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
)

// The default addresses of the source and the sink.
const (
	sourceAddr = "127.0.0.1:7001"
	sinkAddr   = "127.0.0.1:7002"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "orders:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	subcommands := map[string]func(context.Context, []string, io.Writer, io.Writer) error{
		"source": source,
		"sink":   sink,
		"work":   work,
	}
	if len(args) == 0 || subcommands[args[0]] == nil {
		return errors.New("the first argument must be source, sink or work")
	}
	return subcommands[args[0]](ctx, args[1:], stdout, stderr)
}

// work joins the cluster, and processes orders while this instance is master.
func work(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	f := flag.NewFlagSet("work", flag.ContinueOnError)
	f.SetOutput(stderr)
	name := f.String("name", "", "of this instance")
	from := f.String("source", sourceAddr, "address of the source")
	to := f.String("sink", sinkAddr, "address of the sink")
	verbose := f.Bool("verbose", false, "show the log too")
	sets := []string{"failover.cluster=orders", "failover.quorum=2"} // -set overrides these
	f.Func("set", "a setting, as `KEY=VALUE`; may be repeated", func(v string) error {
		sets = append(sets, v)
		return nil
	})

	if err := f.Parse(args); err != nil {
		return err
	}
	if *name == "" {
		return errors.New("each instance needs a -name of its own")
	}

	cfg := ha.Config{Name: *name, Set: sets, Log: slog.New(slog.DiscardHandler)}
	if *verbose {
		cfg.Log = slog.New(slog.NewTextHandler(stderr, nil))
	}

	cfg.Work = func(ctx context.Context, m *instance.Master) (err error) {
		fmt.Fprintf(stdout, "%s is master, epoch %d, and finds %s in flight\n",
			*name, m.Epoch(), messages(len(m.InFlight())))
		defer func() {
			switch {
			case ctx.Err() != nil:
				fmt.Fprintf(stdout, "%s is no longer master\n", *name)
			case err != nil: // still master; failover.workload.restart decides whether the work restarts
				fmt.Fprintf(stdout, "%s: the work failed: %v\n", *name, err)
			}
		}()

		market, err := shop.Dial(*from, *to)
		if err != nil {
			return err
		}
		defer func() { _ = market.Close() }()

		w := shop.Work{Orders: m.Profiler().Workflow("orders"), Market: market, Instance: *name, Token: m.Token()}
		w.Done = func(o shop.Outcome) {
			if o.Charge != shop.Taken || o.Shipment != shop.Taken {
				fmt.Fprintf(stdout, "%s: order %s: charge %s, shipment %s\n",
					*name, o.ID, cmp.Or(o.Charge, "skipped"), cmp.Or(o.Shipment, "skipped"))
			}
		}
		return w.Run(ctx)
	}

	fmt.Fprintf(stdout, "%s takes part, process %d\n", *name, os.Getpid())
	cluster, err := ha.Join(ctx, cfg)
	if err != nil {
		return err
	}
	<-cluster.Done()
	return cluster.Close()
}

// messages returns "1 message" or "N messages".
func messages(n int) string {
	if n == 1 {
		return "1 message"
	}
	return fmt.Sprintf("%d messages", n)
}

// source runs the order queue: it generates orders and serves them to the master.
func source(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	f := flag.NewFlagSet("source", flag.ContinueOnError)
	f.SetOutput(stderr)
	addr := f.String("listen", sourceAddr, "address, or path of a Unix socket")
	every := f.Duration("every", 50*time.Millisecond, "time between two orders")
	count := f.Int("count", 0, "how many orders to make; 0: no end")
	if err := f.Parse(args); err != nil {
		return err
	}

	s := shop.NewSource()
	go func() {
		tick := time.NewTicker(*every)
		defer tick.Stop()
		for n := 1; *count == 0 || n <= *count; n++ {
			select {
			case <-tick.C:
				s.Make()
			case <-ctx.Done():
				return
			}
		}
	}()

	l, err := shop.Listen(*addr)
	if err != nil {
		return err
	}

	fmt.Fprintf(stdout, "the source hands out orders on %s\n", l.Addr())
	err = shop.Serve(ctx, l, shop.Services{Source: s, Attached: func(a shop.Attachment) error {
		fmt.Fprintf(stdout, "%s attaches; %d orders are not acknowledged\n", a.Instance, len(s.Open()))
		return nil
	}})

	made, handed := s.Count()
	fmt.Fprintf(stdout, "%d orders made, %d handed out, %d of them not acknowledged\n", made, handed, len(s.Open()))
	return err
}

// sink receives the charges and shipments. Once a second it prints its totals if they have changed.
func sink(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	f := flag.NewFlagSet("sink", flag.ContinueOnError)
	f.SetOutput(stderr)
	addr := f.String("listen", sinkAddr, "address, or path of a Unix socket")
	if err := f.Parse(args); err != nil {
		return err
	}

	l, err := shop.Listen(*addr)
	if err != nil {
		return err
	}
	fmt.Fprintf(stdout, "the sink takes charges and shipments on %s\n", l.Addr())

	start := time.Now()
	s := shop.NewSink(func() time.Duration { return time.Since(start) })
	served := make(chan error, 1)
	go func() { served <- shop.Serve(ctx, l, shop.Services{Sink: s, Latency: 40 * time.Millisecond}) }()

	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for last := ""; ; {
		select {
		case <-tick.C:
		case err := <-served:
			fmt.Fprintln(stdout, sum(s))
			return err
		}
		if now := sum(s); now != last {
			fmt.Fprintln(stdout, now)
			last = now
		}
	}
}

// sum returns a line of text that says how many writes the sink has accepted and rejected.
func sum(s *shop.Sink) string {
	n := map[shop.Verdict]int{}
	taken := map[string]int{}
	for _, e := range s.Books() {
		n[e.Verdict]++
		if e.Verdict == shop.Taken {
			taken[e.Effect]++
		}
	}
	return fmt.Sprintf("%d charged, %d shipped, %d repeats refused, %d under an old token refused",
		taken[shop.Charge], taken[shop.Ship], n[shop.Repeat], n[shop.Stale])
}
