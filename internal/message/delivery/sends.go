package delivery

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/internal/message/failure"
)

// Some clients return before they have sent anything, as the Produce of Kafka does. Our hook in such a client registers
// each send here, so that the effect or handler which has begun it does not complete without it.

// Send is something that a client is sending in the background.
type Send struct {
	owner *sender
	// adoption is the value of adoptions after a handler has adopted the send, or 0.
	adoption uint64
	// hasten makes the client send at once, and returns when it has done so or ctx has ended. It may be nil.
	hasten func(ctx context.Context)

	// err is the outcome. It is set before ended is closed.
	err   error
	ended chan struct{}
}

// sender is the context of a function whose sends are awaited.
type sender struct {
	context.Context
	// adoptionsBefore is the value of adoptions when the function began.
	adoptionsBefore uint64
	hasReturned     atomic.Bool

	mu   sync.Mutex // guards open
	open map[*Send]bool
}

type sendsKey struct{}

// adoptions counts the adopted sends of the program.
var adoptions atomic.Uint64

func (s *sender) Value(key any) any {
	if key == (sendsKey{}) {
		return s
	}
	return s.Context.Value(key)
}

func senderOf(ctx context.Context) *sender {
	s, _ := ctx.Value(sendsKey{}).(*sender)
	return s
}

// BeginSend registers a send with the innermost call of [AwaitSends] in ctx. Without one it returns nil, on which End
// does nothing. A client that would keep the send back passes hasten, which runs while the send is awaited.
//
// handler is nil, or the context of a handler to whose message the send belongs, whatever ctx is. Unless ctx names one
// running effect, that handler adopts the send, so that all of its running effects wait for it too.
func BeginSend(ctx, handler context.Context, hasten func(ctx context.Context)) *Send {
	owner := senderOf(ctx)
	var adoption uint64
	namesNoEffect := func() bool { return owner == nil || owner == senderOf(handler) || owner.hasReturned.Load() }
	if handler != nil && namesNoEffect() {
		owner = senderOf(handler)
		adoption = adoptions.Add(1)
	}
	if owner == nil {
		return nil
	}

	send := &Send{owner: owner, adoption: adoption, hasten: hasten, ended: make(chan struct{})}
	owner.mu.Lock()
	defer owner.mu.Unlock()
	if owner.open == nil {
		owner.open = map[*Send]bool{}
	}
	owner.open[send] = true
	return send
}

// End records the outcome of the send. It has to be called once, and before the program can see that outcome.
func (s *Send) End(err error) {
	if s == nil {
		return
	}

	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	delete(s.owner.open, s)
	s.err = err
	close(s.ended)
}

// AwaitSends calls fn, and then waits for the sends of its context that are still open. If one of those fails, or ctx
// ends first, the result is an ordinary error. A send that has ended earlier does not count, because fn may have
// handled its failure. After an ordinary error of fn nothing is awaited, because fn runs again.
func AwaitSends(ctx context.Context, fn func(ctx context.Context) error) error {
	s := &sender{Context: ctx, adoptionsBefore: adoptions.Load()}
	result := fn(s)
	s.hasReturned.Store(true)

	open := s.listOpen()
	if len(open) == 0 || (result != nil && !failure.IsPermanent(result)) {
		return result
	}

	for _, send := range open {
		// The error is not wrapped, because the cause of a context may be the permanent error of other work.
		if err := send.wait(ctx); err != nil {
			return fmt.Errorf("a send that was still open at the return has failed: %s", err.Error())
		}
	}
	return result
}

// OutsideSends returns the context from which [AwaitSends] has derived ctx, or else ctx. Both end together.
func OutsideSends(ctx context.Context) context.Context {
	if s, ok := ctx.(*sender); ok {
		return s.Context
	}
	return ctx
}

// listOpen returns the function's own open sends, and those that a handler around it has adopted since it began.
func (s *sender) listOpen() (open []*Send) {
	for owner := s; owner != nil; owner = senderOf(owner.Context) {
		owner.mu.Lock()
		for send := range owner.open {
			if owner == s || send.adoption > s.adoptionsBefore {
				open = append(open, send)
			}
		}
		owner.mu.Unlock()
	}
	return open
}

// wait returns the outcome of the send, or why ctx has ended before it.
func (s *Send) wait(ctx context.Context) error {
	select {
	case <-s.ended:
		return s.err
	default:
	}

	waiting, cancel := context.WithCancel(ctx)
	var hastening sync.WaitGroup
	defer hastening.Wait()
	defer cancel()
	if s.hasten != nil {
		hastening.Go(func() { s.hasten(waiting) })
	}

	select {
	case <-s.ended:
		return s.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
