package instance

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/election/pauses"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// The kernel reports only the total time for which the CPU was throttled, so that total is sampled. Enough samples are
// kept to reach back to before the start of a gap in the heartbeats.
const (
	throttleInterval = 5 * time.Second
	throttleSamples  = 16
)

// watchGaps records in the history each gap in the heartbeats that has ended a term although the master was alive,
// until ctx ends. To help find the cause, it adds for how long a CPU limit has throttled this process meanwhile.
func (n *Node) watchGaps(ctx context.Context) error {
	type sample struct{ at, throttled time.Duration }
	var samples []sample // the newest first
	var recorded pauses.Gap

	e := n.settings.Election
	lease := pauses.Lease{Delay: e.Delay, Retries: e.Retries, HasQuorum: e.Quorum > 0}
	return n.watchElection(ctx, n.slowInterval(), func(v election.View) {
		if len(samples) == 0 || now()-samples[0].at >= throttleInterval {
			samples = slices.Insert(samples[:min(len(samples), throttleSamples)], 0, sample{now(), throttledTime("/")})
		}

		if v.Gap == recorded {
			return
		}

		// Count the throttling since the last sample from before the gap.
		var throttled time.Duration
		if i := slices.IndexFunc(samples, func(s sample) bool { return s.at <= v.Gap.Since }); i >= 0 {
			throttled = throttledTime("/") - samples[i].throttled
		}
		n.history.RecordGap(v.Gap, throttled, lease)
		recorded = v.Gap
	})
}

// throttledTime returns the total time for which CPU limits have throttled this process's cgroup and its parents. It
// returns 0 if that is unknown. root is the root of the file system.
func throttledTime(root string) (total time.Duration) {
	own, _, _ := smallfile.Read(filepath.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(own)) {
		// A line is ID:CONTROLLERS:PATH, and names no controllers for version 2 of cgroups.
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(line, ":")

		// Versions 1 and 2 of cgroups differ in the directory, and in the name and unit of the counter.
		dir := filepath.Join(root, "sys/fs/cgroup")
		key := "\nthrottled_usec "
		unit := time.Microsecond
		if slices.Contains(strings.Split(controllers, ","), "cpu") {
			dir = filepath.Join(dir, "cpu")
			key = "\nthrottled_time "
			unit = time.Nanosecond
		} else if controllers != "" {
			continue
		}

		// Add up the cgroups from the root down to that of this process.
		for name := range strings.SplitSeq(strings.TrimSuffix(path, "/"), "/") {
			dir = filepath.Join(dir, name)
			stat, _, _ := smallfile.Read(filepath.Join(dir, "cpu.stat"))
			_, value, _ := strings.Cut(string(stat), key)
			var count time.Duration
			_, _ = fmt.Sscan(value, &count) // the line is missing without a CPU controller
			total += count * unit
		}
	}
	return total
}
