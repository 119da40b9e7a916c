package electiontest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/dbvote"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

var storeHours = flag.Float64("storehours", 0.1, "virtual hours of chaos with each kind of faulty store")

// pair is two machines and a witness.
func pair(c Cache) Mode {
	return Mode{Name: "two and a store", Cache: c, Quorum: 2, Nodes: []Node{{Name: "a", Votes: 1}, {Name: "b", Votes: 1}}}
}

// lookers have no votes of their own: the store alone decides.
func lookers() Mode {
	return Mode{Name: "the store alone", Quorum: 1, Nodes: []Node{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
}

// withStore adds a witness's store to a scenario, and faults of it.
func withStore(sc *Scenario, faults string) *Scenario {
	sc.Store = true
	r := rand.New(rand.NewPCG(sc.Seed, 7))
	kinds, lost := strings.Fields(faults), time.Duration(-1)
	for at := time.Duration(0); at < sc.Length; at += time.Duration(r.Int64N(int64(20 * time.Second))) {
		kind := kinds[r.IntN(len(kinds))]
		if strings.HasSuffix(kind, "!") { // it forgets: once in a round, for then the machines tell each other what it granted
			if kind = kind[:len(kind)-1]; at/(180*time.Second) == lost {
				continue
			}
			lost = at / (180 * time.Second)
		}
		sc.Actions = append(sc.Actions, Action{At: at.Round(time.Millisecond), Verb: "store", Args: strings.Split(kind, ":")})
	}
	slices.SortStableFunc(sc.Actions, func(a, b Action) int { return int(a.At - b.At) })
	return sc
}

// TestStoreChaos: whatever the store does, there is one master at most; and one
// while the machines hear each other, whatever the store does meanwhile.
func TestStoreChaos(t *testing.T) {
	t.Parallel()
	for _, c := range effort.Every(8, []struct {
		mode   Mode
		faults string
	}{
		{pair(CacheOff), "ok"},
		{pair(CacheAsync), "ok"},
		{pair(CacheSync), "ok slow hang gone"},
		{pair(CacheOff), "ok slow hang gone cut:a cut:b"},
		{pair(CacheOff), "ok stall stall failover! cut:a"},
		{pair(CacheOff), "ok slow gone cut:b restore! empty!"},
		{pair(CacheOff), "keeps ok full far cut:a cut:b"},
		{pair(CacheAsync), "keeps ok far stall stall failover! hang"},
		{lookers(), "keeps ok slow full far cut:a"},
		{lookers(), "ok"},
		{lookers(), "ok slow hang gone cut:a cut:b"},
		{lookers(), "ok stall stall failover! cut:a"},
	}) {
		t.Run(c.mode.Name+": "+c.faults, func(t *testing.T) {
			sum := new(total)
			inParallel(t, int(*storeHours*2+0.999), func(seed uint64) *Scenario {
				// Where the store alone decides, its faults stop the service.
				f := Faults{NoCalm: c.mode.Quorum == 1}
				return withStore(Chaos(c.mode, seed, roundsIn(*storeHours), f), c.faults)
			}, sum.add)
			t.Log(sum)
		})
	}
}

// TestStoreRules shows that each rule of the witness matters: with it all is
// well, and without it an invariant is violated.
func TestStoreRules(t *testing.T) {
	t.Parallel()
	for _, c := range effort.Every(8, []struct {
		name, missed string // the invariants
		rule         dbvote.Rules
		text         string
	}{
		{"wait", "S1", dbvote.RuleWait, "node a position=1\nnode b retries=2\n0s start all\n" +
			"30s cut a=b\n60s store cut a\n70s crash b"},
		{"gap", "S1", dbvote.RuleGap, "node a position=1\nnode b\n0s start all\n30s cut a=b\n" +
			"50s store cut b\n50s store stall\n60s store back\n60s store ok\n60s store cut a\n70s crash b"},
		{"own", "S1 S2", dbvote.RuleOwn, "node a position=1\nnode b\n0s start all\n30s cut a=b\n" +
			"40s store stall\n40s store cut a\n60s store back\n60s store ok\n60s store cut b\n70s crash b"},
		{"epoch", "S2", dbvote.RuleEpoch, "node a position=1\nnode b\n0s start all\n" +
			"30s slowdisk b 60s\n30s cut a=b\n30s store cut b\n40s crash a\n41s start a\n55s store ok\n" +
			"60s crash a\n120s crash b"},
		{"life", "S2", dbvote.RuleLife, "node a position=1\nnode b\n0s start all\n30s sick b\n" +
			"30s cut a=b\n30s store cut b\n31s store stall\n31s crash a\n32s start a\n40s crash a\n41s start a\n" +
			"55s crash a\n55s store failover\n55s store ok\n55s well b\n70s crash b"},
		{"unknown", "S1", dbvote.RuleUnknown, "node a position=1\nnode b\n0s start all\n30s cut a=b\n" +
			"40s store cut a\n60s crash b"},
		{"identity", "S1", dbvote.RuleIdentity, "node a position=1\nnode b\n0s start all\n0s store other b\n" +
			"30s cut a=b\n60s crash b"},
		{"copy", "S1", dbvote.RuleIdentity,
			"node a position=1\nnode b\n0s start all\n30s store copy b\n30s cut a=b\n60s crash b"},
	}) {
		t.Run(c.name, func(t *testing.T) {
			shown := uint64(0)
			inParallel(t, effort.Count(2, 20), func(seed uint64) *Scenario {
				return parse("seed %d\nquorum 2\nstore true\noff relay\nnet drift=0.001\n%s", seed, c.text)
			}, func(*Report) {})
			for seed := uint64(1); shown == 0 && seed <= 200; seed++ {
				r := mustRun(t, parse("seed %d\nquorum 2\nstore true\nstoreoff %d\noff relay\nnet drift=0.001\n%s", seed, c.rule, c.text))
				switch {
				case len(r.Violations) == 0:
				case strings.Contains(c.missed, r.Violations[0].Invariant):
					shown = seed
				default:
					t.Errorf("without the rule: %v, want %s", r.Violations[0], c.missed)
				}
			}
			if shown == 0 {
				t.Errorf("without the rule nothing notices, want %s", c.missed)
			}
			t.Log("seed", shown, "shows it")
		})
	}
}

// TestStoreTakeover: the witness elects the one that is left, and leaves a master
// alone that was cut off from the other.
func TestStoreTakeover(t *testing.T) {
	t.Parallel()
	for _, c := range effort.Every(3, []struct {
		what  string
		after string
		none  time.Duration // longest time without a master
	}{
		{"30s crash a", "b", 5400 * time.Millisecond},
		{"30s die a", "b", 100 * time.Millisecond},
		{"30s stop a", "b", 100 * time.Millisecond},
		{"30s cut a=b", "a", 0},
		{"30s crash b", "a", 0},
		{"30s store gone", "a", 0},
		{"30s store restore", "a", 0},
		{"30s crash b\n40s store gone\n42s store ok", "a", 0}, // it need not answer each heartbeat
		{"20s store keeps\n30s crash a", "b", 6400 * time.Millisecond},
		{"20s store keeps\n30s die a", "b", 100 * time.Millisecond},
		{"20s store keeps\n30s cut a=b", "a", 0},
		{"20s store keeps\n30s crash b\n40s store gone\n42s store ok", "a", 0},
		{"30s store far\n30s store gone\n32s store ok\n32s store far", "a", 0},
	}) {
		t.Run(c.what, func(t *testing.T) {
			var start, none time.Duration
			scenario := func(seed uint64) string {
				return fmt.Sprintf("seed %d\nquorum 2\nstore true\nnet drift=0.001\nbarrier 10ms\nnode a position=1\nnode b\n0s start all\n", seed)
			}
			inParallel(t, 1, func(seed uint64) *Scenario { return parse("%s30s expect master a", scenario(seed)) }, func(r *Report) { start = r.None })
			inParallel(t, *failovers/5+1, func(seed uint64) *Scenario {
				return parse("%s%s\n60s expect master %s", scenario(seed), c.what, c.after)
			}, func(r *Report) { none = max(none, r.None-start) })
			if none > c.none+50*time.Millisecond { // the starts differ
				t.Errorf("no master for %v, want %v at most", none, c.none)
			}
		})
	}
}

// TestStoreOnly: instances that do not hear each other, for want of a network
// between them or of any network but the store's.
func TestStoreOnly(t *testing.T) {
	const votes, none = "quorum 2\nnode a\nnode b\n", "quorum 1\nnode a votes=0\nnode b votes=0\nnode c votes=0\n"
	for _, c := range []struct{ what, text string }{
		{"the store decides", none + "0s start all\n0s split a b c\n20s expect one\n30s crash master\n45s expect one"},
		{"the register is ordered again", none + "0s start all\n20s expect one\n30s store init\n60s expect one\n60s expect promotions 1"},
		{"the last one leaves", "cache async\nnode a position=1\nnode b\nquorum 2\n0s start all\n30s stop a\n40s stop b\n42s expect none\n60s expect promotions 2"},
		{"no interface is up", votes + "0s start all\n30s expect one\n30s nosend a\n30s nosend b\n60s expect one\n60s crash master\n90s expect one"},
	} {
		t.Run(c.what, func(t *testing.T) {
			inParallel(t, *failovers/5+1, func(seed uint64) *Scenario {
				return parse("seed %d\nstore true\nnet drift=0.001\nbarrier 10ms\n%s", seed, c.text)
			}, func(*Report) {})
		})
	}
}
