package profiler_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// gatedStore is a Fencer that processes each batch only when the test lets it.
type gatedStore struct {
	gate chan struct{}
	done sync.Map
}

func (g *gatedStore) Observe(batch []profiler.Event) {
	<-g.gate
	for _, e := range batch {
		if e.Phase == profiler.Completed {
			g.done.Store(e.ID, true)
		}
	}
}

func (*gatedStore) Fence(ctx context.Context, _ string, _ profiler.Event) (context.Context, error) {
	return ctx, nil
}

func (g *gatedStore) Seen(id string) bool {
	_, ok := g.done.Load(id)
	return ok
}

// A message that has just ended is a duplicate, whether its end is in the buffer, in the plugin's queue or in the batch
// that the plugin is processing.
func TestOnceAwaitsARecentEnd(t *testing.T) {
	for _, drainsAfter := range [][]bool{{false}, {true}, {true, false}, {true, true}} {
		synctest.Test(t, func(t *testing.T) {
			store := &gatedStore{gate: make(chan struct{})}
			p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{store}})
			if err != nil {
				t.Fatal(err)
			}

			go func() { _ = p.Run(t.Context()) }()
			synctest.Wait()
			id, nothing := "", func(context.Context) error { return nil }

			for _, drain := range drainsAfter {
				id += "m"
				if _ = p.Workflow("orders").Do(t.Context(), id, nothing); drain {
					go func() { _ = p.Flush(t.Context()) }()
					synctest.Wait()
				}
			}

			again := make(chan error, 1)
			go func() { again <- p.Workflow("orders", profiler.Once()).Do(t.Context(), id, nothing) }()
			synctest.Wait()
			close(store.gate)
			if err := <-again; err == nil {
				t.Errorf("with the drains %v the message has run twice", drainsAfter)
			}
		})
	}
}
