package electiontest

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// A request that is dropped as old is repeated after 50 ms, so each hand-over has to be complete before that. The
// orders come at every millisecond between two heartbeats.
func TestOrderOfPacketsSlowsNoHandOver(t *testing.T) {
	const cluster = "delay 100ms\nquorum 2\ncache sync\ndurable true\nnode a position=1\nnode b position=2\nnode c\n"
	for _, order := range []string{"stop a", "drain a", "switchover a b", "promote b"} {
		for _, skew := range []time.Duration{-3 * time.Millisecond, 0, 3 * time.Millisecond} {
			for i := 0; i < 100; i += effort.Count(57, 1) {
				at := 1500*time.Millisecond + time.Duration(i)*time.Millisecond
				sc := parse("seed %d\nnet delay=100us..500us skew=%v\n%s0s start all\n1400ms expect master a\n"+
					"%v %s\n%v expect master b", i, skew, cluster, at, order, at+49*time.Millisecond)
				if r := mustRun(t, sc); len(r.Violations) > 0 {
					t.Errorf("%s with a skew of %v: %v\n%v", order, skew, r.Violations, sc)
					break
				}
			}
		}
	}
}
