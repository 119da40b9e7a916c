package electiontest

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// TestRestoredBackup lets the restored machine die at every stage of the first election. While no second copy is
// intact, the next master may warn of a loss, which the action wipe excuses. On a lossy network L2 does not apply, so
// the others may wait for the only copy.
//
// The invariant L5 of PROTOCOL.md limits the time without a master, and that wait counts towards the limit. After the
// restored machine has restarted, the cluster can stay without a working master for one more lease. That happens if
// another instance wins the election, spends a lease on copying the records that it lacks, and then steps down in
// favour of the restored machine (rule T90). So the scenario restarts that machine early enough to allow for this.
func TestRestoredBackup(t *testing.T) {
	t.Parallel()
	const cluster = "delay 200ms\nalone 2s\nquorum 2\ncache sync\ndurable true\nsnapshot 1s\nbarrier 100ms\n" +
		"node a setup=init\nnode b position=1 setup=%s\nnode c setup=%[1]s\n" +
		"net loss=0.01\n0s wipe b c\n0s backup a\n0s start b c\n5s start a\n"
	for _, token := range []string{"listed", "later"} {
		check := func(story string, args ...any) {
			t.Helper()
			sc := parse(cluster+story, append([]any{token}, args...)...)
			if r := mustRun(t, sc); len(r.Violations) > 0 {
				t.Fatalf("%v\n%v", r.Violations, sc)
			}
		}
		check("9s expect master a\n9s expect at-most cache.maybe-lost 0")
		step := time.Duration(effort.Count(1000, 200)) * time.Millisecond
		for at := 5100 * time.Millisecond; at < 8*time.Second; at += step {
			check("%v crash a\n10s crash b c\n10s start b c\n13s start a\n30s expect one\n"+
				"30s expect first-record b a", at)
		}
	}
}
