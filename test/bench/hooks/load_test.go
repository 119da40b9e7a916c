//go:build linux

package hooks

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

// The ways in which a program can use the hooks. PostgreSQL keeps the promise of useWrap or of useDeliver.
const (
	useWrap       = "Wrap"      // with Once and Fence; only the start is committed
	useCommitted  = "committed" // the same, and the caller waits until the end is committed, as the adapters do
	useDeliver    = "Deliver"
	useUndo       = "Undo" // the effects, and one undo
	useRemember   = "Remember"
	useMiddleware = "Middleware" // with one effect; the requests do not cross a network
	useConsume    = "Consume"    // with one effect
	useEach       = "Each"       // The turn is one message, and Callers is the limit of its parts.
	useSerial     = "serial"     // a loop that polls Kafka, with a workflow and a producer for each record
)

// load is one turn of a contestant.
type load struct {
	Use     string
	Effects int // of each message, with useDeliver
	Callers int
	For     time.Duration
	Rows    int    // With useEach, the message has at least so many parts.
	Again   bool   // in place of new messages, those of the last turn are delivered again, and checked
	Profile string // file for a CPU profile of the program
}

// result is what a turn has measured.
type result struct {
	Messages int
	Rate     float64       // messages a second
	P50, P99 time.Duration // from the delivery of a message to its answer
	CPU      time.Duration // of all processes, for one message
	Err      string

	// PeakMemory is the most bytes that the program has had resident. Only TestRows measures it.
	PeakMemory int
}

// parcel is a message, and counts its own last effect.
type parcel struct {
	id      string
	shipped int
}

// handler ships a parcel unless it has done so before. A duplicate is no error.
type handler func(ctx context.Context, o *parcel, l *load) error

// source delivers parcels to a handler.
type source struct {
	handle handler
	last   [][]*parcel // those of each caller in the last turn
}

func (s *source) turn(l load) result {
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	var r result
	if l.Again {
		s.deliverAgain(ctx, fail, l)
	} else {
		r = s.deliver(ctx, fail, l)
	}
	if err := context.Cause(ctx); err != nil {
		r.Err = err.Error()
	}
	return r
}

func (s *source) deliver(ctx context.Context, fail func(error), l load) result {
	s.last = make([][]*parcel, l.Callers)
	times := make([][]time.Duration, l.Callers)
	began := time.Now()
	var callers sync.WaitGroup
	for i := range times {
		callers.Go(func() {
			prefix := rand.Text() + "-"
			for more := true; more && ctx.Err() == nil; more = time.Since(began) < l.For {
				o := &parcel{id: prefix + strconv.Itoa(len(times[i]))}
				started := time.Now()
				if err := s.handle(ctx, o, &l); err != nil {
					fail(err)
				}
				times[i], s.last[i] = append(times[i], time.Since(started)), append(s.last[i], o)
			}
		})
	}
	callers.Wait()
	took := time.Since(began)
	all := slices.Concat(times...)
	slices.Sort(all)
	n := len(all)
	return result{Messages: n, Rate: float64(n) / took.Seconds(), P50: all[n/2], P99: all[n*99/100]}
}

// deliverAgain fails unless each parcel of the last turn was shipped once, and is not shipped again.
func (s *source) deliverAgain(ctx context.Context, fail func(error), l load) {
	var callers sync.WaitGroup
	for _, parcels := range s.last {
		callers.Go(func() {
			for _, o := range parcels {
				first := o.shipped
				if err := s.handle(ctx, o, &l); err != nil {
					fail(err)
				} else if first != 1 || o.shipped != 1 {
					fail(fmt.Errorf("%s was shipped %d times, and %d after a second delivery", o.id, first, o.shipped))
				}
			}
		})
	}
	callers.Wait()
}
