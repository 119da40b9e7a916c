package electiontest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// restoredPair is a cluster of a, b and a database. Both machines fail, and a backup is restored on a.
const restoredPair = "delay 200ms; alone 2s; quorum 2; store true; cache sync; durable true; snapshot 200ms; " +
	"barrier 100ms; node a position=1; node b position=2; 0s start a b; 10s crash a b; 10s wipe a; 10s backup a; "

// These are the databases with which the restored machine can go on.
const (
	sameRegister = "10s store init; "
	newRegister  = "10s store empty; 10s store init; "
	// The old machine still uses the former database. It may take over without the restored entries, which a
	// synchronous cache would count as a violation.
	otherDatabase = "cache async; 10s store old b; 10s store init; "
)

// TestOldMachineWithDatabase boots the old machine b while the restored one works with the vote of a database.
func TestOldMachineWithDatabase(t *testing.T) {
	t.Parallel()
	const (
		works  = "11s start a; 19s expect master a; "
		boots  = works + "20s start b; "
		goesOn = "30s expect master a; 30s expect commits yes; 30s expect promotions 2; " +
			"30s expect strangers a 1; 30s expect strangers b 1; "
		// c has an empty disk, and receives the master's heartbeats. It sends none to the master.
		relay = "10s cut c>a; 10s store cut c; "
	)
	for name, story := range effort.EveryNamed(3, map[string]string{
		"the register is the same":           sameRegister + boots + goesOn,
		"the register was created anew":      newRegister + boots + goesOn,
		"the old machine restarts":           sameRegister + boots + "24s crash b; 24s start b; " + goesOn,
		"the network splits and heals":       sameRegister + boots + "22s cut a=b; 26s heal; " + goesOn,
		"the old machine loses the database": sameRegister + boots + "23s store cut b; " + goesOn,
		"the database pauses": sameRegister + boots + "23s store gone; 25s expect none; 26s store ok; " +
			"35s expect master a",
		"the old machine joins with an empty disk": sameRegister + boots + "23s crash b; 23s wipe b; 23s start b; " +
			"30s expect master a; 30s expect promotions 2; 30s expect strangers a 0",

		"the old machine does not reach the database": sameRegister + "10s store cut b; " + boots + "21s expect none",
		"the old database survives":                   otherDatabase + boots + "21.1s expect none; 30s expect master b",
		"the old machine falls silent as it boots": otherDatabase + boots + "20.1s cut b>a; 21.1s expect none; " +
			"21.1s crash a",
		"the master is paused while it waits": otherDatabase + boots + "20.75s pause a 2s; 21.1s expect none",
		"the first packets of the old machine are lost": otherDatabase + works + "20s cut b>a; 20s start b; " +
			"20.5s heal; 20.7s cut b>a; 21.1s expect none; 21.1s crash a",
		"a peer relays the master": "node c witness; " + otherDatabase + relay + works + "19s start c; 20s start b; " +
			"21.1s expect none",
		"a peer relays the master, and leaves": "node c witness; " + otherDatabase + relay + works +
			"19s start c; 20s start b; 20.35s stop c; 21.1s expect none",
		"the old machine restarts with another database": sameRegister + boots + "23s crash b; 23s start b; " +
			"23s store other b; 24.1s expect none",
		"the restored machine gets another register": sameRegister + boots + "23s store other a; " +
			"23s store init a; 30s expect state a slave",
		"the restored machines can do without the database": "node c witness; " + sameRegister + boots +
			"23s store gone; 25s cut b=c; 25s start c; 28s expect none",
	}) {
		t.Run(name, func(t *testing.T) {
			playStory(t, effort.Count(1, 3), restoredPair+story)
		})
	}
}

// playStory runs a scenario whose lines are separated by semicolons, with the given number of seeds.
func playStory(t *testing.T, seeds int, story string) {
	t.Helper()
	for seed := range seeds {
		sc := parse("seed %d\n%s", seed+1, strings.ReplaceAll(story, "; ", "\n"))
		if r := mustRun(t, sc); len(r.Violations) > 0 {
			t.Fatalf("%v\n%v", r.Violations, sc)
		}
	}
}

// TestRestoreChaos lets an old machine come and go beside a restored one. While both use one database there is no
// second master (S1), whatever the network does. With two databases that holds while the machines hear each other.
func TestRestoreChaos(t *testing.T) {
	t.Parallel()
	restarts := []string{"crash a/start a", "crash b/start b", "crash b/start b", "die b/start b"}
	all := append([]string{
		"cut a=b/heal", "cut a>b/heal", "cut b>a/heal", "net loss=0.3/net loss=0", "pause a 1s/", "pause b 2s/",
		"store cut a/store ok", "store cut b/store ok", "store gone/store ok", "store full/store ok",
		"stop b/start b",
	}, restarts...)

	for name, c := range map[string]struct {
		database string
		faults   []string
	}{
		"the same register": {sameRegister, all},
		"a new register":    {newRegister, all},
		"another database":  {otherDatabase, restarts},
	} {
		t.Run(name, func(t *testing.T) {
			inParallel(t, effort.Count(1, 40), func(seed uint64) *Scenario {
				return restoreChaos(seed, c.database, c.faults)
			}, func(*Report) {})
		})
	}
}

// restoreChaos returns a scenario with random faults after a restore. A slash separates each fault from its repair.
func restoreChaos(seed uint64, database string, faults []string) *Scenario {
	r := rand.New(rand.NewPCG(seed, 11))
	cache := []string{"async", "sync"}[r.IntN(2)]
	story := fmt.Sprintf("seed %d; %scache %s; %s11s start a; ", seed, restoredPair, cache, database)

	now := 15 * time.Second
	add := func(action string) {
		now += time.Duration(r.IntN(3000)) * time.Millisecond
		if action != "" {
			story += fmt.Sprintf("%v %s; ", now, action)
		}
	}
	add("start b")
	for range 10 {
		fault, repair, _ := strings.Cut(faults[r.IntN(len(faults))], "/")
		add(fault)
		add(repair)
	}
	return parse("%s", strings.ReplaceAll(story, "; ", "\n"))
}
