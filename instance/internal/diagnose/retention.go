package diagnose

import (
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
)

// adviseRetention finds a cache that evicts finished ids while a sender may still repeat them.
func adviseRetention(f *Facts, l *findings) {
	for _, c := range f.Cache.Caches {
		l.add(c.Forgets && c.Retention < time.Hour, admin.AdviceRetentionShort, c.Spec.Name,
			"finished runs and messages are evicted after %v, so one that is delivered again later runs again: "+
				"raise failover.cache.max.entries, or failover.cache.max.bytes if memory is the limit",
			c.Retention.Round(time.Second))
	}
}
