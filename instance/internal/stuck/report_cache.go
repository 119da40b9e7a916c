package stuck

import (
	"maps"
	"reflect"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// FindingCache keeps the findings of the last report, because a periodic search would otherwise spend most of its time
// on wording them again. The zero value is ready.
type FindingCache struct {
	bySubject map[subject]*cachedFinding
}

// cachedFinding is a finding with all that it was made from.
type cachedFinding struct {
	group   group
	cluster shell.Target
	finding admin.Finding
}

// Findings is like [Report.Findings].
func (c *FindingCache) Findings(r Report, cluster shell.Target) Findings {
	if c.bySubject == nil {
		c.bySubject = map[subject]*cachedFinding{}
	}
	maps.DeleteFunc(c.bySubject, func(s subject, old *cachedFinding) bool {
		return old.cluster != cluster || !reflect.DeepEqual(&old.group, new(r[s]))
	})

	return r.collect(func(s subject) admin.Finding {
		if c.bySubject[s] == nil {
			c.bySubject[s] = &cachedFinding{r[s], cluster, r[s].finding(cluster)}
		}
		return c.bySubject[s].finding
	})
}
