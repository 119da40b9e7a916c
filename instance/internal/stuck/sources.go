package stuck

import (
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// AddSources adds the consumers that have not been able to read for StallTime. Of the consumers of one workflow, it
// names the one that has waited longest.
func (f *Findings) AddSources(sources []ledger.Source, now time.Time) {
	for _, s := range sources {
		if s.Mode == ledger.Reading || now.Sub(s.Since) < StallTime {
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
