package messages

import (
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// readSources takes the reports of the consumers. A new process cannot tell a deleted topic from one that is still to
// be created. So it counts as a failure if a workflow has consumed messages before, and has no source at all now.
func (s *Sweeper) readSources(a *API, now time.Time) {
	s.sources = a.cfg.Ledger.Sources()
	hasSource, consumed := map[string]bool{}, map[string]bool{}
	for _, source := range s.sources {
		hasSource[source.Workflow] = hasSource[source.Workflow] || source.Mode != ledger.Absent
	}
	for i, source := range s.sources {
		name := source.Workflow
		if _, isSeen := consumed[name]; isSeen || hasSource[name] || now.Sub(source.Since) < stallTime {
			continue
		}
		has, isKnown := s.consumed[name]
		if !isKnown {
			has = a.hasConsumed(name)
		}
		if consumed[name] = has; has {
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

// addSources adds the consumers that have not been able to read for stallTime. Of the consumers of one workflow, it
// names the one that has waited longest.
func (f *Findings) addSources(sources []ledger.Source, now time.Time) {
	for _, s := range sources {
		if s.Mode == ledger.Reading || now.Sub(s.Since) < stallTime {
			continue
		}
		list, code := &f.Problems, admin.ProblemSource
		remedy := "check the broker, and the way to it; if only this machine is cut off, run interlok-ha switchover"
		if s.Mode != ledger.Failed {
			list, code, remedy = &f.Advice, admin.AdviceSourceMissing, "create it, or correct its name in the program"
		}
		isSame := func(old admin.Finding) bool { return old.Code == code && old.Of == s.Workflow }
		if slices.ContainsFunc(*list, isSame) {
			continue
		}
		text := fmt.Sprintf("the workflow %.64q has not been able to read from %q since %s: %q: %s",
			s.Workflow, s.Brokers, s.Since.UTC().Format(time.RFC3339), s.Error, remedy)
		*list = append(*list, admin.Finding{Code: code, Of: s.Workflow, Text: text})
	}
}
