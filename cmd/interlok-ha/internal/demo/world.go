package demo

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// work is the record of one run of the order processor, the program that a master runs during its term.
type work struct {
	shop.Attachment
	open  []int         // orders that were delivered but not acknowledged when this run began
	began time.Duration // on the demo's clock
	ended time.Duration // CLOCK_BOOTTIME, or 0 while it runs; guarded by board.mu
}

// world simulates the systems outside the cluster: the order source and the sink. It also tracks when
// each master's order processor starts and stops.
type world struct {
	*board
	source *shop.Source
	sink   *shop.Sink
	path   string
	listen net.Listener
	begun  func(*work) // called when an order processor connects, under board.mu
	ended  func(*work) // called when an order processor has ended, under board.mu

	works    []*work // all order processors so far, oldest first; guarded by board.mu
	watching sync.WaitGroup

	// While release is not nil, the answer to the next shipment waits until release is closed. That shipment is then in
	// held. Both fields are guarded by board.mu.
	release chan struct{}
	held    *shop.Write
}

// newWorld creates the source and the sink, and listens on the Unix socket at path.
func newWorld(b *board, path string) (*world, error) {
	l, err := shop.Listen(path)
	if err != nil {
		return nil, fmt.Errorf("cannot open the socket of the demo's order source and sink: %w", err)
	}
	return &world{
		board: b, source: shop.NewSource(), sink: shop.NewSink(boottime.Now), path: path, listen: l,
		begun: func(*work) {}, ended: func(*work) {},
	}, nil
}

// run serves the source and the sink until ctx ends, and generates orders at a fixed interval.
func (w *world) run(ctx context.Context, pace, latency time.Duration) {
	var wg sync.WaitGroup
	defer w.watching.Wait()
	defer wg.Wait()
	wg.Go(func() {
		tick := time.NewTicker(pace)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				w.makeOrder()
			case <-ctx.Done():
				return
			}
		}
	})
	_ = shop.Serve(ctx, w.listen, shop.Services{ // if Serve fails, the instances report errors
		Source: w.source, Sink: w.sink, Latency: latency,
		Attached: func(a shop.Attachment) error { return w.attached(ctx, a) },
		Left:     w.left,
		Wrote:    w.wrote,
	})
}

// maxBacklog is the greatest number of orders that wait for their first delivery.
const maxBacklog = 50

// makeOrder adds an order, unless the backlog is full. A slow machine could not work off a longer backlog before the
// demo's timeout, and the report would count the rest as lost.
func (w *world) makeOrder() {
	if made, delivered := w.source.Count(); made-delivered < maxBacklog {
		w.source.Make()
	}
}

// holdShipment withholds the sink's answer to the next shipment until the returned function is called.
func (w *world) holdShipment() (release func()) {
	c := make(chan struct{})
	w.change(func() {
		w.release = c
		w.held = nil
	})
	return func() { close(c) }
}

// wrote is called after each write to the sink, before the sink answers.
func (w *world) wrote(write shop.Write) {
	var release chan struct{}
	w.change(func() {
		if w.release != nil && write.Effect == shop.Ship {
			release = w.release
			w.release = nil
			w.held = &write
		}
	})
	if release != nil {
		<-release
	}
}

// attached is called when an order processor connects. It registers the processor and watches for its exit.
func (w *world) attached(ctx context.Context, a shop.Attachment) error {
	p, err := openProcess(a.PID)
	if err != nil {
		return err
	}
	k := &work{Attachment: a, open: w.source.Open(), began: began(a)}
	w.change(func() {
		w.works = append(w.works, k)
		w.begun(k)
	})
	w.watching.Go(func() {
		stop := context.AfterFunc(ctx, p.close)
		defer p.close()
		defer stop()
		if p.wait() {
			w.end(k)
		}
	})
	return nil
}

// left is called when an order processor reports that it has stopped working. It marks that run as ended.
func (w *world) left(a shop.Attachment) {
	var k *work
	w.change(func() {
		if i := slices.IndexFunc(w.works, func(k *work) bool { return k.Attachment == a }); i >= 0 {
			k = w.works[i]
		}
	})
	if k != nil {
		w.end(k)
	}
}

func (w *world) end(k *work) {
	at := boottime.Now()
	w.change(func() {
		if k.ended == 0 {
			k.ended = at
			w.ended(k)
		}
	})
}

// current returns the newest order processor that is still running, or nil. The caller holds w.mu.
func (w *world) current() *work {
	for _, k := range slices.Backward(w.works) {
		if k.ended == 0 {
			return k
		}
	}
	return nil
}
