package stuck

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// AddUndeclared adds a problem for each workflow that has tried to publish without declaring what a repeated id means.
func (f *Findings) AddUndeclared(workflows []string, cluster shell.Target) {
	for _, workflow := range workflows {
		d := finding.Describe(admin.ProblemUndeclared, workflow,
			"The workflow %.64q may not publish, because it does not declare what a repeated id means.", workflow).
			Remedy(`Ask the developer to add profiler.Once(), or "once":true over HTTP, so that an id that is done `+
				"is not published again.").
			Remedy(`If the program repeats ids on purpose, it needs profiler.Again() or "once":false instead.`).
			Remedy("If the workflow no longer exists, clear this report.").
			Risk("That also clears the other reports that can be acknowledged.").
			Run(finding.Master, shell.Interlok("acknowledge"))
		f.Problems = append(f.Problems, d.Finding(cluster))
	}
}
