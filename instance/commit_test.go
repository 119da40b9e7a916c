package instance

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
)

// A master must not take slaves that are catching up for slaves that cannot reach it.
func TestSlaveThatCatchesUpCountsAsProgress(t *testing.T) {
	const committed = 10
	for name, c := range map[string]struct {
		slaves []cache.Follower
		want   uint64
	}{
		"no slave":                 {nil, committed},
		"a slave that lags":        {[]cache.Follower{{Acked: 5}}, committed},
		"a slave without a copy":   {[]cache.Follower{{Acked: 20, NoCopy: true}}, committed},
		"two slaves that catch up": {[]cache.Follower{{Acked: 20}, {Acked: 15}}, 20},
	} {
		if got := replicationPoint(cache.Status{Committed: committed, Followers: c.slaves}); got != c.want {
			t.Errorf("%s: replication has reached record %d, want %d", name, got, c.want)
		}
	}
}
