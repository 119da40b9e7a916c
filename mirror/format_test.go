package mirror

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestNewRefusesACacheWithoutTheFormat(t *testing.T) {
	for name, format := range map[string]cache.Format{"none": {}, "a part": {ID: ID, WorkflowOf: WorkflowOf}} {
		t.Run(name, func(t *testing.T) {
			bind := netip.MustParseAddrPort("127.0.0.1:0")
			c, err := cache.Open(cache.Config{Cluster: "test", Name: "a", Bind: bind, Format: format})
			succeeds(t, err)
			defer c.Close()

			const remedy = "Format: mirror.Format()"
			if _, err := New(Config{Cache: c}); err == nil || !strings.Contains(err.Error(), remedy) {
				t.Errorf("New has returned %v, want an error that names %q", err, remedy)
			}
		})
	}
}

// The pair has only the cache, the mirror and the hooks, as examples/parts does. It allows a master to work alone, so
// that both sides of the split can complete orders.
func TestPairWiredByHandRepeatsNoDoneOrderAfterASplit(t *testing.T) {
	defaultCache := func(cfg *cache.Config) { cfg.Caches = nil }
	withTinyMaster(t, defaultCache, func(t *testing.T, c *tinyCluster, a *tinyNode) {
		published := map[string]int{}
		deliver := func(n *tinyNode, id string, outcome error) error {
			return n.program.Workflow("orders").Deliver(t.Context(), id, func(ctx context.Context) error {
				_, err := profiler.Effect(ctx, "publish", "", func(context.Context, string) (any, error) {
					if outcome == nil {
						published[id]++
					}
					return nil, outcome
				})
				return err
			})
		}

		b := c.start("b")
		c.follow(a)
		succeeds(t, deliver(a, "before", nil))
		time.Sleep(time.Second)

		// Each side completes one order, and fails with the one that the other side completes.
		c.fabric.Cut("a", "b")
		time.Sleep(time.Second)
		c.elect(b)
		errRefused := errors.New("the receiver refuses")
		succeeds(t, deliver(a, "done on a", nil))
		succeeds(t, deliver(b, "done on b", nil))
		if deliver(b, "done on a", errRefused) == nil || deliver(a, "done on b", errRefused) == nil {
			t.Fatal("an order has crossed the split")
		}

		c.fabric.HealAll()
		c.follow(b)
		time.Sleep(5 * time.Second)

		for _, id := range []string{"before", "done on a", "done on b"} {
			succeeds(t, deliver(b, id, nil))
			if published[id] != 1 {
				t.Errorf("the order %q was published %d times, want once", id, published[id])
			}
		}
	})
}
