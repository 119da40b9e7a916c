package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/profiler"
)

type orderKind int

const (
	put orderKind = iota
	message
	checkout
	posting
)

// order is what one caller wants done.
type order struct {
	subject
	kind   orderKind
	number int
	id     string
	lane   *lane // the order key of a posting

	shipsAt      time.Duration // Until then the receiver refuses the shipment.
	isOutOfStock bool

	calls []*call
	// triedOn has the processes that have called each effect, also in vain.
	triedOn map[string]map[*process]bool
	// acknowledged says when each request of the caller has first succeeded.
	acknowledged map[request]time.Duration
}

// lane is an order key.
type lane struct {
	subject
	name string
}

// request is something that a caller asks of the master.
type request string

const (
	toPut     request = "put"
	toDeliver request = "deliver"
	toStart   request = "start"
	toSignal  request = "signal"
	toCancel  request = "cancel"
)

// noteWork notes that a machine has worked on an order without knowing of its peer. The caller holds the mutex.
func (c *cluster) noteWork(o *order, m *machine) {
	c.noteBlindWork(&o.subject, m)
	if o.lane != nil {
		c.noteBlindWork(&o.lane.subject, m)
	}
}

// callers are the goroutines that send the orders.
type callers struct {
	*cluster
	ctx        context.Context // ends when the callers give up
	giveUp     context.CancelFunc
	stopOrders context.CancelFunc
	sending    sync.WaitGroup
}

// startCallers begins about ten orders a second.
func (c *cluster) startCallers() *callers {
	all := &callers{cluster: c}
	all.ctx, all.giveUp = context.WithCancel(context.Background())
	ordering, stopOrders := context.WithCancel(all.ctx)
	all.stopOrders = stopOrders

	rng := rand.New(rand.NewPCG(c.seed, 0xca11))
	lanes := []*lane{{name: "x"}, {name: "y"}, {name: "z"}}
	all.sending.Go(func() {
		for timing.Sleep(ordering, upTo(rng, 200*time.Millisecond)) {
			o := c.newOrder(rng, lanes)
			own := rand.New(rand.NewPCG(rng.Uint64(), 0))
			all.sending.Go(func() { all.send(o, own) })
		}
	})
	return all
}

func (c *cluster) newOrder(rng *rand.Rand, lanes []*lane) *order {
	o := &order{kind: pick(rng, put, message, message, checkout, checkout, posting)}
	o.triedOn = map[string]map[*process]bool{}
	o.acknowledged = map[request]time.Duration{}
	o.shipsAt = c.now() + pick(rng, 0, upTo(rng, 5*lease))
	o.isOutOfStock = o.kind == message && rng.IntN(6) == 0
	if o.kind == posting {
		o.lane = pick(rng, lanes...)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	o.number = len(c.orders)
	o.id = fmt.Sprint([]string{"put-", "message-", "checkout-", "posting-"}[o.kind], o.number)
	c.orders = append(c.orders, o)
	c.count["orders"]++
	return o
}

// finish lets the callers complete the orders that they have begun.
func (c *callers) finish() {
	c.stopOrders()
	defer time.AfterFunc(time.Minute, c.giveUp).Stop()
	c.sending.Wait()
}

// send is the life of one caller. It repeats even the requests that have succeeded, as if their answers were lost.
func (c *callers) send(o *order, rng *rand.Rand) {
	first := []request{toPut, toDeliver, toStart, toStart}[o.kind]
	requests := []request{first}
	if o.kind != put {
		requests = append(requests, first)
	}
	if o.kind == checkout {
		signal := []request{toSignal}
		requests = append(requests, pick(rng, signal, signal, []request{toCancel}, []request{toCancel, toSignal})...)
	}

	for _, r := range requests {
		for !c.try(o, r, rng) {
			if !timing.Sleep(c.ctx, 50*time.Millisecond+upTo(rng, lease/2)) {
				c.locked(func() { c.find(stuck, o, "the request to %s %s has never succeeded", r, o.id) })
				return
			}
		}
		timing.Sleep(c.ctx, upTo(rng, 6*lease))
	}
}

// try sends a request to one of the masters that the callers can reach, and reports whether the answer is final.
func (c *callers) try(o *order, r request, rng *rand.Rand) bool {
	var masters []*process
	c.locked(func() {
		for _, m := range c.machines {
			if p := m.process; p != nil && p.isServing && p.thawed == nil && !m.isUnplugged {
				masters = append(masters, p)
			}
		}
	})
	if len(masters) == 0 {
		return false
	}

	a := pick(rng, masters...).beginAttempt(o.number)
	err := a.request(r)
	a.awaitThaw()

	c.mu.Lock()
	defer c.mu.Unlock()
	hasEnded := profiler.IsPermanent(err) || errors.Is(err, flow.ErrEnded)
	if a.machine.process != a.process || (err != nil && !hasEnded) {
		// A run that was lost for good is unknown, which the verdict finds.
		return errors.Is(err, flow.ErrUnknown) && !c.gap.isDisturbed
	}

	c.tellLocked(o, "%s answers the request to %s %s: %v", a.machine.name, r, o.id, err)
	if a.isBlind || a.machine.isBlind {
		c.noteWork(o, a.machine)
	}
	if _, isRepeat := o.acknowledged[r]; !isRepeat && (err == nil || r == toDeliver) {
		o.acknowledged[r] = c.now()
	}
	return true
}

func (a attempt) request(r request) error {
	ctx, cancel := context.WithTimeout(a.ctx, 5*lease)
	defer cancel()

	o := a.order
	switch {
	case r == toPut:
		return a.entries.Put(ctx, o.id, []byte(padding))
	case r == toDeliver:
		return a.messages.Deliver(ctx, o.id, func(ctx context.Context) error {
			return a.beginAttempt(o.number).handleMessage(ctx)
		})
	case r == toSignal:
		return paid.Send(ctx, a.checkout, o.id, "payment", 1)
	case r == toCancel:
		return a.checkout.Cancel(ctx, o.id)
	case o.kind == posting:
		return a.posting.Start(ctx, o.id, o.number)
	}
	return a.checkout.Start(ctx, o.id, o.number)
}
