package shop

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/boottime"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Publish is the name of the producer's step.
const Publish = "publish"

// cancelWait is how long a worker waits for its context to be cancelled after a "not master" error.
const cancelWait = 5 * time.Second

// Master contains the methods of *node.Master that Work uses.
type Master interface {
	Token() string
	// InFlight returns the messages that the previous master began and did not finish.
	InFlight() []mirror.Message
	// Seen reports whether the message with this id is already done.
	Seen(id string) bool
	// Settle marks a message that InFlight returned as done or failed.
	Settle(id string, s mirror.State) error
	Profiler() *profiler.Profiler
}

// Work processes orders on the master, for one term of mastership.
type Work struct {
	Master   Master
	Market   *Client
	Instance string        // name of this instance, which is sent to the source
	Workers  int           // number of orders processed concurrently; 0 means 4
	StepTime time.Duration // average duration of each service
	// Found and Settled are optional callbacks. Found receives the messages that the previous master left in
	// flight. Settled is called, possibly concurrently, as each of them is completed.
	Found   func([]mirror.Message)
	Settled func(Settlement)

	steps steps

	mu     sync.Mutex                // guards what follows
	failed error                     // the first failure
	left   []job                     // orders of the previous master that wait for a worker
	bare   map[string]mirror.Message // its orders without a payload; the source delivers them again
	// busy is the set of order ids that must not be started again: those in progress, and those inherited
	// from the previous master. Inherited ids stay in the set, because a redelivery may still be on its way.
	busy map[string]bool
}

// job is an order that a worker has to process.
type job struct {
	Order
	left *mirror.Message // state in which the previous master left the order; nil for a new order
}

// Settlement describes how a new master completed a message that its predecessor left.
type Settlement struct {
	ID     string
	Before string  // the step that it had reached; empty with DidAck
	Did    Deed    // what was done with it
	Answer Verdict // the sink's answer; empty if nothing was sent to the sink
}

// Deed is the action by which a new master completed a message of its predecessor.
type Deed string

// The values of Deed.
const (
	// DidAll means that the invoice had not been published, so the message was processed from the start.
	DidAll Deed = "done from the start"
	// DidPublish means that a publish had started with an unknown result, so it was repeated with
	// the same id.
	DidPublish Deed = "published again"
	// DidEnd means that the invoice had been published, so the message was only marked as done.
	DidEnd Deed = "only closed"
	// DidAck means that the previous master had finished the message, so only the acknowledgement was sent.
	DidAck Deed = "only acknowledged"
)

// Run processes orders until ctx ends or a worker fails. It lets the orders in progress finish, unless
// mastership is lost: then they are cancelled, and no further publish starts.
func (w *Work) Run(ctx context.Context) error {
	w.steps = newSteps(w.Master.Profiler())
	a := Attachment{Token: w.Master.Token(), Instance: w.Instance, PID: os.Getpid(), Started: boottime.Now()}
	if err := w.Market.Attach(a); err != nil {
		return ignoreDemotion(ctx, err)
	}
	defer func() { _ = w.Market.Leave(a) }() // if this fails, the next master can still attach
	w.inherit(w.Master.InFlight())

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	for range cmp.Or(w.Workers, 4) {
		wg.Go(func() {
			if err := w.worker(ctx); err != nil {
				w.fail(err)
				cancel()
			}
		})
	}
	wg.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// inherit queues the previous master's unfinished messages ahead of all new orders. A message whose payload
// was not replicated has to wait until the source delivers it again.
func (w *Work) inherit(list []mirror.Message) {
	w.left, w.bare, w.busy = nil, map[string]mirror.Message{}, map[string]bool{}
	for _, m := range list {
		o, err := parseOrder(m.Payload)
		if err != nil {
			w.bare[m.ID] = m
			continue
		}
		w.left = append(w.left, job{o, &m})
		w.busy[m.ID] = true
	}
	if w.Found != nil {
		w.Found(slices.Clone(list))
	}
}

func (w *Work) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed == nil {
		w.failed = err
	}
}

// worker processes orders one at a time until ctx ends or an error occurs.
func (w *Work) worker(ctx context.Context) error {
	for ctx.Err() == nil {
		j, ok, err := w.next(ctx)
		if err == nil && ok {
			err = w.settle(ctx, j)
		}
		if err != nil {
			return ignoreDemotion(ctx, err)
		}
	}
	return nil
}

// next returns the next order to process. The orders that the previous master left come first, and then those
// from the source. ok is false if no order is available now.
func (w *Work) next(ctx context.Context) (j job, ok bool, err error) {
	w.mu.Lock()
	if len(w.left) > 0 {
		j, w.left = w.left[0], w.left[1:]
		w.mu.Unlock()
		return j, true, nil
	}
	w.mu.Unlock()
	if j.Order, ok, err = w.Market.Take(ctx, w.Master.Token()); err != nil || !ok {
		return job{}, false, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	id := j.ID()
	if w.busy[id] {
		return job{}, false, nil // the source has redelivered an order that was already inherited
	}
	w.busy[id] = true
	if m, ok := w.bare[id]; ok {
		j.left = &m
		delete(w.bare, id)
	}
	return j, true, nil
}

// ignoreDemotion returns nil if err only means that this instance is no longer master, and otherwise err. A
// real demotion also cancels ctx, so it returns err if ctx does not end within cancelWait.
func ignoreDemotion(ctx context.Context, err error) error {
	over := errors.Is(err, cache.ErrNotMaster) || errors.Is(err, ErrStale)
	if over {
		late := time.NewTimer(cancelWait)
		defer late.Stop()
		select {
		case <-ctx.Done():
			return nil
		case <-late.C:
		}
	}
	return err
}
