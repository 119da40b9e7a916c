package messages

import (
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// readSources copies into s what the consumers of brokers report about their topics. A new process cannot distinguish a
// deleted topic from one that has yet to be created. So a missing topic counts as a failure if its workflow has
// consumed messages before, and has no other topic to read now.
func (s *Sweeper) readSources(a *API, now time.Time) {
	s.sources = a.cfg.Notices.Sources()
	hasSource := map[string]bool{}
	consumed := map[string]bool{}
	for _, source := range s.sources {
		hasSource[source.Workflow] = hasSource[source.Workflow] || source.State != call.Absent
	}

	for i, source := range s.sources {
		name := source.Workflow
		if _, isSeen := consumed[name]; isSeen || hasSource[name] || now.Sub(source.Since) < stuck.StallTime {
			continue
		}

		// The search may read the whole cache, so its result is reused from the previous sweep.
		has, isKnown := s.consumed[name]
		if !isKnown {
			has = a.hasConsumed(name)
		}

		consumed[name] = has
		if has {
			s.sources[i].State = call.Unreadable
			s.sources[i].Error += ", or was deleted: the workflow has consumed messages before"
		}
	}
	s.consumed = consumed
}

// hasConsumed reports whether the cache has a delivery of the workflow that is not an HTTP request.
func (a *API) hasConsumed(workflow string) (found bool) {
	var m kinds.Entry
	a.entries.Walk("", func(e *cache.Entry) bool {
		if m.Read(e) && m.Workflow == workflow {
			found = m.IsDelivery() && new(m.Record()).Origin() != record.FromRequest
		}
		return !found
	})
	return found
}
