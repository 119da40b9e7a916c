// Command library is an example of a service that is active on only one of several instances. The
// master reads order ids from stdin, one per line, and handles them. The other instances wait.
// Start each instance with its own name:
//
//	printf '%s\n' o-1 o-2 | library failover.name=a failover.interface=lo
//
// On three machines, pass failover.quorum=2 and failover.delay=200 instead, which gives a lease of one second.
//
// A new master first repeats the orders that its predecessor left unfinished.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/node"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	cfg := node.Config{Set: os.Args[1:], Environ: os.Environ(), Keeper: true}
	if err := run(ctx, cfg, shop{os.Stdin, os.Stdout}); err != nil {
		fmt.Fprintln(os.Stderr, "library:", err)
		os.Exit(1)
	}
}

// run joins the cluster and handles orders while this instance is master. It returns when ctx ends or the
// input has no more orders.
func run(ctx context.Context, cfg node.Config, orders shop) error {
	return node.Run(ctx, cfg, func(ctx context.Context, m *node.Master) error {
		handle := profiler.Wrap(m.Profiler().Workflow("orders"), orders.handle) // replicated to the slaves
		for _, left := range m.InFlight() {                                     // what the last master did not finish
			for errors.Is(handle(ctx, orders.again(left)), cache.ErrNoReplica) && ctx.Err() == nil {
				time.Sleep(time.Second) // fences are refused until a slave is back
			}
		}
		return orders.consume(ctx, handle) // ctx ends with mastership
	})
}

// shop reads orders from in, and prints the handled ones to out.
type shop struct {
	in  io.Reader
	out io.Writer
}

// order is one order.
type order string

// ID returns the id that identifies the order on all instances.
func (o order) ID() string { return string(o) }

func (s shop) again(left mirror.Message) order { return order(left.ID) }

func (s shop) handle(_ context.Context, o order) error {
	_, err := fmt.Fprintln(s.out, "handled", o)
	return err
}

// consume reads one order per line and calls handle for each.
func (s shop) consume(ctx context.Context, handle func(context.Context, order) error) error {
	lines := bufio.NewScanner(s.in)
	for ctx.Err() == nil && lines.Scan() {
		if err := handle(ctx, order(lines.Text())); err != nil {
			return err
		}
	}
	return lines.Err()
}
