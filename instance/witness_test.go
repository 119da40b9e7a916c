package instance

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
	"github.com/interlok-ha/interlok-ha/witness"
)

// memory is a store in this process, which may hang.
type memory struct {
	mu    sync.Mutex // guards what follows
	value string
	hangs bool
}

func (m *memory) Read(ctx context.Context) (witness.State, error) { return m.Swap(ctx, "", "") }

func (m *memory) Swap(ctx context.Context, old, value string) (witness.State, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.hangs {
		m.mu.Unlock()
		<-ctx.Done()
		m.mu.Lock()
	}
	if ctx.Err() == nil && value != "" && m.value == old {
		m.value = value
	}
	return witness.State{Value: m.value, Life: "1"}, ctx.Err()
}

func (m *memory) Close() error { return nil }

func (m *memory) hang(yes bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hangs = yes
}

func TestMemory(t *testing.T) {
	m := &memory{}
	witnesstest.Run(t, func() witness.Store { return m })
}

// TestWitness: a program's own store hangs while both instances live, and has the
// vote that the second one needs when the first has left.
func TestWitness(t *testing.T) {
	t.Parallel()
	c, store := newCluster(t), &memory{}
	start := func(name string) *instance {
		cfg := c.config(name, "failover.quorum=2", "failover.voters=a;b", "failover.retries=20")
		cfg.Witness = store
		return c.run(cfg, idle)
	}
	votes := func(name string, want int) {
		t.Helper()
		client := adminclient.New(c.dir + "/" + name + ".sock")
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for s, err := client.Status(ctx); err != nil || s.Votes.Heard != want; s, err = client.Status(ctx) {
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
				t.Fatalf("%s hears %+v, want %d; %v", name, s.Votes, want, err)
			}
		}
	}
	a := start("a")
	b := start("b")
	first, second, left := a, b, "b"
	select {
	case <-a.masters:
	case <-b.masters:
		first, second, left = b, a, "a"
	}
	votes(left, 3)
	store.hang(true)
	votes(left, 2)
	store.hang(false)
	votes(left, 3)
	if len(first.masters)+len(second.masters) > 0 {
		t.Error("the master changed while the store hung")
	}
	first.stop()
	<-second.masters
	votes(left, 2)
}
