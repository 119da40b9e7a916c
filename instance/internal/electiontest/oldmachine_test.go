package electiontest

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// TestOldMachines restores a backup on a, while other machines keep the state of the earlier cluster.
func TestOldMachines(t *testing.T) {
	t.Parallel()
	const (
		settings = "delay 200ms; alone 2s; cache sync; durable true; snapshot 200ms; barrier 100ms; " +
			"node a position=1; node b position=2; "
		restore = "10s crash all; 10s wipe a b; 10s backup a; "
		// The restored cluster reuses two of the three machines.
		reused = "quorum 2; node x; 0s start all; " + restore
		// The restored cluster has new machines, so all the old ones can return.
		old      = "quorum 2; node x position=1; node y; node z; 0s start x y z; "
		replaced = old + restore
		works    = "11s start a b; 19s expect master a; "
		goesOn   = "30s expect master a; 30s expect commits yes; 30s expect promotions 2; "
	)
	for name, story := range effort.EveryNamed(3, map[string]string{
		"one boots":         reused + works + "20s start x; " + goesOn + "30s expect strangers b 1",
		"one restarts":      reused + works + "20s start x; 22s crash x; 22s start x; " + goesOn,
		"all boot together": reused + "11s start all; " + goesOn,
		"the restored machine boots last": reused + "11s start b x; 15s start a; 30s expect one; " +
			"30s expect commits yes; 30s expect strangers b 1",
		"one has never stopped": "quorum 2; node x; 0s start all; 10s crash a b; 10s wipe a b; 10s backup a; " +
			"15s start a b; " + goesOn,
		"the service has moved": reused + works + "20s switchover a b; 23s start x; 30s expect master b; " +
			"30s expect promotions 3; 30s switchover b a; 35s expect master a",
		"the power fails": reused + works + "20s start x; 25s crash all; 26s start x b; 28s start a; 40s expect one",
		"it joins with an empty disk": reused + works + "20s start x; 22s crash x; 22s wipe x; 23s start x; " +
			goesOn + "30s expect voters a,b,x; 30s expect strangers a 0",
		"the backup is discarded": reused + works + "20s start x; 25s crash a b; 25s wipe a b; 25s amnesia a b; " +
			"45s expect one; 45s expect strangers a 0; 45s expect voters a,b,x",
		"the witness has no copy": "quorum 2; node x; node w nocopy; 0s start a x w; " + restore +
			"10s wipe w; 11s start a w; 20s start x; " + goesOn,
		"two of five boot": "quorum 3; node c; node x; node y; 0s start all; " + restore +
			"10s wipe c; 11s start a b c; 20s start x y; " + goesOn,
		"one of those two is out of reach": "quorum 3; node c; node x; node y; 0s start all; " + restore +
			"10s wipe c; 11s start a b c; 20s cut a=y; 20s start x y; " + goesOn,

		"a quorum boots": replaced + works + "20s start x; " + goesOn + "30s start y; 30.3s expect none; " +
			"40s expect master x",
		"a quorum boots after a move": replaced + works + "20s switchover a b; 23s start x; 30s expect master b; " +
			"30s start y; 30.3s expect none; 40s expect master x",
		"a quorum is there for a moment": replaced + works + "20s start x y; 20.3s expect none; 20.5s crash y; " +
			"35s expect one",
		"half of a quorum is out of reach": replaced + works + "20s cut a=y; 20s cut b=y; 20s start x y; " +
			"21s expect none; 40s expect master x",
		"one has two votes": "quorum 2; node x votes=2; node y; 0s start x y; " + restore + works +
			"20s start x; 20.3s expect none",
		"one has the database": "quorum 2; store true; node x; node y; 0s start x y; " + restore +
			"10s store cut a; 10s store cut b; " + works + "20s start x; 20.3s expect none",
		"one reports a master": old + "10s cut a=x; 10s cut b=x; 10s cut a=y; 10s cut b=y; 10s backup a; " +
			"10s cut a>z; 10s cut b>z; 11s start a b; 30s expect master x",
		"the restored cluster has agreed on its voters": "node c; " + replaced + "11s start a b c; " +
			"19s expect voters a,b,c; 20s start x; " + goesOn + "30s expect at-most voters 6",
		"one is forced": replaced + works + "20s start x; 25s promote x; 30s expect master x",
	}) {
		t.Run(name, func(t *testing.T) { playStory(t, effort.Count(1, 3), settings+story) })
	}
}
