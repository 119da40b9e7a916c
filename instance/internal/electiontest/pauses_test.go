package electiontest

import (
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/election/pauses"
)

func TestNeedlessEndOfATermIsMeasured(t *testing.T) {
	t.Parallel()
	const none = "; 45s expect gap all none"
	for name, story := range map[string]string{
		"the master pauses": "20s pause a 2s; 30s expect gap a paused 2s 2.3s; 30s expect gap b peer 2s 2.3s;" +
			"30s expect gap c none",
		"it is back before a claim": "20s pause a 810ms; 30s expect gap a paused 810ms 1.1s",
		"its clock stops too":       "20s freeze a 2s; 30s expect gap b cut 2s 2.5s",
		"it is cut off":             "20s cut a; 22s heal; 30s expect gap a,b cut 2s 2.7s",
		"it is cut off for long":    "20s cut a; 30s heal; 40s expect gap a,b cut 10s 10.7s",
		"the others pause":          "20s pause b,c 2s; 30s expect gap a peer 2s 2.5s",
		"the switch is gone":        "20s split a b c; 22s heal; 30s expect gap a cut 2s 2.7s",

		"the pause is harmless":    "20s pause a 500ms" + none,
		"the pause is long":        "20s pause a 12s" + none,
		"the cut is long":          "20s cut a; 32s heal" + none,
		"a slave pauses":           "20s pause b 2s; 24s switchover a b; 26s expect master b" + none,
		"a slave misses the order": "20s cut c; 21s switchover a b; 24s heal; 26s switchover b c" + none,
		"the master crashes":       "20s die a; 22s start a" + none,
		"the master reboots":       "20s crash a; 22s start a" + none,
		"the others reboot":        "20s crash b,c; 22s start b,c" + none,
	} {
		t.Run(name, func(t *testing.T) { play(t, "delay 200ms\nquorum 2", story) })
	}
	t.Run("without a quorum", func(t *testing.T) {
		play(t, "delay 200ms", "20s cut a; 22s heal; 30s expect gap a,b cut 2s 2.7s")
	})
}

// Each seed begins the pause at another moment between two heartbeats.
func TestLeaseOutlastsThePauseThatItPromises(t *testing.T) {
	for _, quorum := range []int{0, 2} {
		for _, retries := range []int{pauses.MinRetries, 5, 10} {
			lease := pauses.Lease{Delay: 400 * time.Millisecond, Retries: retries, HasQuorum: quorum > 0}
			settings := fmt.Sprintf("delay %v\nretries %d\nquorum %d", lease.Delay, retries, quorum)
			story, pause := "", lease.Outlasts()
			for at := 20 * time.Second; at < 80*time.Second; at += 15100 * time.Millisecond {
				cut := at + 10*time.Second
				story += fmt.Sprintf("%v pause a %v; %v pause b,c %[2]v; %[4]v split a b c; %v heal;",
					at, pause, at+5*time.Second, cut, cut+pause)
			}
			play(t, settings, story+"85s expect at-most demoted 0")
		}
	}
}
