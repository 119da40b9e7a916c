package messages

import (
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// readSources takes the reports of the consumers. A new process cannot tell a deleted topic from one that is still to
// be created. So it counts as a failure if a workflow has consumed messages before, and has no source at all now.
func (s *Sweeper) readSources(a *API, now time.Time) {
	s.sources = a.cfg.Ledger.Sources()
	hasSource := map[string]bool{}
	consumed := map[string]bool{}
	for _, source := range s.sources {
		hasSource[source.Workflow] = hasSource[source.Workflow] || source.Mode != ledger.Absent
	}
	for i, source := range s.sources {
		name := source.Workflow
		if _, isSeen := consumed[name]; isSeen || hasSource[name] || now.Sub(source.Since) < stuck.StallTime {
			continue
		}
		has, isKnown := s.consumed[name]
		if !isKnown {
			has = a.hasConsumed(name)
		}
		consumed[name] = has
		if has {
			s.sources[i].Mode = ledger.Failed
			s.sources[i].Error += ", or was deleted: the workflow has consumed messages before"
		}
	}
	s.consumed = consumed
}

// hasConsumed reports whether the cache has a message of the workflow that is no request of HTTP.
func (a *API) hasConsumed(workflow string) (found bool) {
	a.named.Walk("", func(e *cache.Entry) bool {
		if m, err := mirror.Unmarshal(e.Value); err == nil && m.Workflow == workflow {
			found = m.Delivered() && m.Record().Fingerprint == ""
		}
		return !found
	})
	return found
}
