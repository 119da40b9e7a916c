//go:build linux

package stored

import (
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// expectAccidents checks that the first master after the recording still reports what had happened before.
func expectAccidents(c *cluster, master string, r recording) {
	// The release has stored each of these events in one sentence with its remedy, which a finding shows apart.
	for _, finding := range r.of("finding") {
		code, subject, _ := strings.Cut(finding, " ")
		isWanted := func(f admin.Finding) bool { return f.Code == code && strings.Contains(f.Summary, subject) }

		var found admin.Finding
		c.running[master].WaitStatus("the finding "+finding, patience, func(s admin.Status) bool {
			all := slices.Concat(s.Problems, s.Advice)
			i := slices.IndexFunc(all, isWanted)
			if i >= 0 {
				found = all[i]
			}
			return i >= 0
		})

		if strings.Contains(found.Summary, "failover.") {
			c.t.Errorf("the summary of %s is %q, want the event without the setting that mends it", code, found.Summary)
		}
	}

	// Only the text of its error says that the last stop has interrupted this delivery.
	const interrupted = "leftover-interrupted"
	if slices.Contains(r.of("entry"), interrupted) {
		terms := c.history(master).Terms
		if got := terms[len(terms)-1].Messages; !slices.Contains(got, interrupted) {
			c.t.Errorf("the new master has inherited %q, want %s among them", got, interrupted)
		}
	}
}
