// Command library is a service that contains its instance, so nothing else has to run beside it. The master reads the
// ids of orders from stdin, one per line. It charges each order once, and ships it. An order whose id ends with
// "sold-out" is refunded. A new master finishes the orders that its predecessor has left. Resume passes the handler
// only the id, which is the whole order here. An order with more content needs a store from which the handler loads it.
//
// The arguments are settings. Start each instance with its own name, and stop it with Ctrl-C:
//
//	printf '%s\n' o-1 o-1 o-2-sold-out | library failover.name=a failover.interface=lo
//
// On three machines, pass failover.quorum=2 and failover.key.file=FILE instead.
package main

import (
	"bufio"
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()

	s := shop{ids: make(chan string), log: log.New(os.Stdout, "", 0)}
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			s.ids <- lines.Text()
		}
	}()

	c, err := ha.Join(ctx, ha.Config{Cluster: "library", Lease: time.Second, Set: os.Args[1:], Work: s.work})
	if err != nil {
		log.Fatal(err)
	}

	<-c.Done()
	if err := c.Close(); err != nil {
		log.Fatal(err)
	}
}

// shop receives the ids of orders. Its log stands in for the bank and the carrier.
type shop struct {
	ids chan string
	log *log.Logger
}

// work runs while this instance is master.
func (s shop) work(ctx context.Context, m *instance.Master) error {
	orders := m.Profiler().Workflow("orders")

	var resuming sync.WaitGroup
	defer resuming.Wait()
	resuming.Go(func() { _ = orders.Resume(ctx, s.handle) }) // retries failed and inherited orders

	for {
		select {
		case id := <-s.ids:
			s.log.Println(id, "has ended; error:", orders.Deliver(ctx, id, s.handle))
		case <-ctx.Done(): // mastership has ended, or a handover begins
			return ctx.Err()
		}
	}
}

// handle runs from its beginning at each delivery of an order.
func (s shop) handle(ctx context.Context) (err error) {
	undoCtx := ctx // a timeout or an errgroup below may replace ctx, and end it before the refund
	if _, err := profiler.Effect(ctx, "charge", "", s.charge); err != nil {
		return err
	}

	defer func() {
		if profiler.IsPermanent(err) {
			err = errors.Join(err, profiler.Undo(undoCtx, "refund", "", s.refund))
		}
	}()

	_, err = profiler.Effect(ctx, "ship", "", s.ship)
	return err
}

func (s shop) charge(ctx context.Context, key string) (any, error) {
	s.log.Println("charging", profiler.ID(ctx), "with the key", key)
	return nil, nil
}

func (s shop) ship(ctx context.Context, key string) (any, error) {
	if strings.HasSuffix(profiler.ID(ctx), "sold-out") {
		return nil, profiler.Permanent(errors.New("sold out"))
	}
	s.log.Println("shipping", profiler.ID(ctx), "with the key", key)
	return nil, nil
}

func (s shop) refund(ctx context.Context, key string) error {
	s.log.Println("refunding", profiler.ID(ctx), "with the key", key)
	return nil
}
