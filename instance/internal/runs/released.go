package runs

import (
	"errors"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// This file has the texts that the findings had in release 0.10.0. Logs and pipes still get them, because scripts may
// search them. The file is closed: do not change a text, and do not add one. A new finding has only its parts.

func releasedStalled(err error) finding.Part {
	remedy := shell.Textf("look at %s", shell.Interlok("cache stats"))
	switch {
	case errors.Is(err, cache.ErrNoMemory):
		remedy = shell.Textf("raise failover.cache.max.bytes on all instances")
	case errors.Is(err, cache.ErrNoReplica):
		remedy = shell.Textf("start another instance that keeps a copy, or find in %s why it is not in sync",
			shell.Interlok("status"))
	}
	return finding.Released("runs of workflows wait, because their progress cannot be committed (%v): %s", err, remedy)
}

func releasedGivenUp(workflow string, count int) finding.Part {
	return finding.Released("%s of the workflow %s %s given up: see %s, and %s, retry ID or cancel ID",
		pluralize(count, "1 run", "%d runs"), workflow, pluralize(count, "was", "were"),
		shell.Interlok("messages ls --state given-up"), shell.Interlok("messages show ID").Short())
}

func releasedRefusedSchedule(workflow string, due time.Time, why *admin.Error) finding.Part {
	return finding.Released("the schedule of the workflow %s waits since %s: %s",
		workflow, timestamp(due), strings.TrimSuffix(why.Detail+"; "+why.Mend, "; "))
}

func releasedDueSchedule(workflow string, due time.Time, key string) finding.Part {
	return finding.Released("the schedule of the workflow %s waits since %s, because no program on the master "+
		"defines it: start one that does, or end the schedule with %s %q",
		workflow, timestamp(due), shell.Interlok("cache rm"), key)
}

func releasedUndefined(count int, workflow string) finding.Part {
	return finding.Released("%s of the workflow %s %s, because no program on the master defines it: start one that "+
		"does",
		pluralize(count, "1 run", "%d runs"), workflow, pluralize(count, "waits", "wait"))
}

var releasedMemory = finding.Released("runs of workflows wait for older ones to end, because the cache's memory is " +
	"nearly full: raise failover.cache.max.bytes on all instances")

func releasedBlocked(workflow string, since time.Time) finding.Part {
	return finding.Released("runs of the workflow %s wait for a slot, and no step has completed since %s: find the "+
		"open steps with %s, and give them a timeout, or raise the concurrency",
		workflow, timestamp(since), shell.Interlok("messages ls"))
}

func releasedOpenStep(step string, workflow string, since time.Time) finding.Part {
	return finding.Released("the step %.64q of the workflow %.64q has been open since %s: find it with %s; if it "+
		"hangs, restart its program by a switchover, and give it a timeout",
		step, workflow, timestamp(since), shell.Interlok("messages ls"))
}

func releasedOutdatedSchedule(workflow string, names []string) finding.Part {
	return finding.Released("the service would fail under a master of release 0.2.0 or earlier, which rejects the "+
		"schedule of the workflow %s: upgrade %s",
		workflow, strings.Join(names, ", "))
}

func releasedOutdatedRuns(names []string) finding.Part {
	return finding.Released("runs with branches, signals or children would wait under a master of release 0.2.0 or "+
		"earlier: upgrade %s",
		strings.Join(names, ", "))
}
