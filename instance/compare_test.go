package instance

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// The cluster has no quorum, and its witness has no copy of the cache.
func TestWitnessNamesADifferenceOfTheCandidates(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	witness := c.config("w", "failover.candidate=false", "failover.cache.copy=false")
	c.start("a", idle, "failover.cache.max.entries=100")
	c.start("b", idle)
	c.run(witness, idle)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var st admin.Status
	if !async.Poll(ctx, 50*time.Millisecond, func() bool {
		st, _ = adminclient.New(witness.SocketPath).Status(t.Context())
		return st.Comparison != nil && slices.Equal(st.Comparison.Differing, []string{"failover.cache.max.entries"})
	}) {
		t.Errorf("the comparison is %+v", st.Comparison)
	}
}
