//go:build linux

package e2e

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestMemoryIsBounded writes far more than the cache may hold, in the greatest
// values that there are. Master, slaves and one that joins under the load stay
// below their bound, and the cache goes on.
func TestMemoryIsBounded(t *testing.T) {
	const most = 500_000_000 // with failover.cache.max.bytes=200M
	permitEviction := []string{"failover.cache.eternal=false", "failover.cache.time.to.live=3600"}
	c := lab.New(t, slices.Concat(lab.Fast, permitEviction, []string{"failover.cache.max.bytes=200M"})...)
	all := []*lab.Instance{c.Start("a"), c.Start("b")}
	m := c.Settled(20*time.Second, all...)
	client := adminclient.New(c.Socket(m.Name))
	value := make([]byte, 1<<20)
	_, _ = rand.Read(value)
	peak := map[string]int{}
	many := count(1000, 10_000)
	for n := range many {
		if n == many/2 {
			all = append(all, c.Start("c"))
		}
		if err := client.CachePut(t.Context(), admin.DefaultCache, fmt.Sprintf("k%05d", n), value, false, time.Minute); err != nil {
			t.Fatalf("put %d: %v", n, err)
		}
		for _, i := range all {
			peak[i.Name] = max(peak[i.Name], lab.RSS(i.PID))
		}
	}
	t.Logf("peaks: %v", peak)
	for name, bytes := range peak {
		if bytes > most {
			t.Errorf("%s had %d MB resident, want %d at most", name, bytes/1e6, most/1_000_000)
		}
	}
	last := fmt.Sprintf("k%05d", many-1)
	for _, i := range all {
		lab.Wait(t, i.Name+" holds the last value", soon, func() bool {
			_, err := adminclient.New(c.Socket(i.Name)).CacheGet(t.Context(), admin.DefaultCache, last, false)
			return err == nil
		})
	}
}
