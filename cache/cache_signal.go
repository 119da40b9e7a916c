package cache

import "context"

// signal wakes one waiting goroutine. Signals that are raised before it wakes up are coalesced into one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

// notify raises the signal. It never blocks.
func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default: // the signal is raised already
	}
}

// condition is a condition variable whose waiters can also select on a context. The cache's mutex guards it.
type condition struct{ signalled chan struct{} }

// next returns a channel that is closed by the next call of broadcast.
func (n *condition) next() <-chan struct{} {
	if n.signalled == nil {
		n.signalled = make(chan struct{})
	}
	return n.signalled
}

// broadcast wakes all goroutines that wait for the condition.
func (n *condition) broadcast() {
	if n.signalled != nil {
		close(n.signalled)
		n.signalled = nil
	}
}

// awaitCondition blocks until n.broadcast is called or ctx ends. Like sync.Cond.Wait, it releases the cache's mutex
// while it waits.
func (c *core) awaitCondition(ctx context.Context, n *condition) error {
	next := n.next()
	c.mu.Unlock()
	defer c.mu.Lock()

	select {
	case <-next:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
