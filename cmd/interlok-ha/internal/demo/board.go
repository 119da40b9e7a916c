package demo

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// board is the mutex for the demo's shared state, combined with a condition variable. Every change wakes all
// waiting goroutines, which then check their conditions again.
type board struct {
	mu   sync.Mutex // guards bell, and the shared fields of play, instance and world
	bell chan struct{}
}

func newBoard() *board { return &board{bell: make(chan struct{})} }

// change runs f under the lock, and wakes the goroutines that wait in await.
func (b *board) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
	close(b.bell)
	b.bell = make(chan struct{})
}

// await blocks until ok returns true, the time limit has passed or ctx ends. It calls ok under the lock. The
// description of the condition appears in the timeout error.
func (b *board) await(ctx context.Context, limit time.Duration, description string, ok func() bool) error {
	late := time.NewTimer(limit)
	defer late.Stop()
	for {
		b.mu.Lock()
		done := ok()
		bell := b.bell
		b.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-bell:
		case <-late.C:
			return fmt.Errorf("timed out after %v waiting for %s", limit, description)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
