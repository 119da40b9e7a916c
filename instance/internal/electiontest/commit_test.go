package electiontest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// commitCluster is a cluster that commits by a quorum. "w" and "v" keep no copy.
type commitCluster struct {
	names  string
	quorum int
	store  bool
}

var commitClusters = []commitCluster{
	{names: "a b c", quorum: 2},
	{names: "a b w", quorum: 2},
	{names: "a b", quorum: 2, store: true},
	{names: "a b c d e", quorum: 3},
	{names: "a b c w v", quorum: 3},
	{names: "a b c d e", quorum: 2},
	{names: "a b c w", quorum: 2},
	{names: "a b c", quorum: 2, store: true},
}

// commitRounds is the length of one run, in rounds of three minutes.
const commitRounds = 4

func (c commitCluster) String() string {
	return fmt.Sprintf("%s, quorum %d, store %v", c.names, c.quorum, c.store)
}

// chaos adds power cuts of all machines to the usual faults, and with damage the loss of copies.
func (c commitCluster) chaos(seed uint64, durable, damage bool) *Scenario {
	m := Mode{Quorum: c.quorum, Cache: CacheSync}
	names := strings.Fields(c.names)
	for _, name := range names {
		none := name == "w" || name == "v"
		m.Nodes = append(m.Nodes, Node{Name: name, Votes: 1, Witness: none, NoCopy: none})
	}
	voters := 2*c.quorum - 1
	if c.store {
		voters--
	}
	sc := Chaos(m, seed, commitRounds, Faults{NoCalm: len(names) > voters})
	sc.Durable, sc.Store = durable, c.store
	r := rand.New(rand.NewPCG(seed, 1))
	for round := range commitRounds {
		at := time.Duration(round)*3*time.Minute + time.Duration(r.IntN(100_000))*time.Millisecond
		sc.Actions = append(sc.Actions, Action{At: at, Verb: "crash", Args: []string{"all"}})
		if damage {
			sc.Actions = append(sc.Actions, Action{At: at, Verb: "damage", Args: []string{names[r.IntN(2)]}})
		}
		for _, name := range names {
			back := at + time.Duration(1+r.IntN(19_000))*time.Millisecond
			sc.Actions = append(sc.Actions, Action{At: back, Verb: "start", Args: []string{name}})
		}
	}
	// The voters are agreed on before the spares come and the faults begin.
	sc.Actions[0].Args = names[:voters]
	sc.Actions = slices.DeleteFunc(sc.Actions, func(a Action) bool { return a.At > 0 && a.At < 40*time.Second })
	sc.Actions = append(sc.Actions, Action{At: 30 * time.Second, Verb: "start", Args: []string{"all"}})
	slices.SortStableFunc(sc.Actions, func(a, b Action) int { return int(a.At - b.At) })
	return sc
}

// TestCommitChaos: on disk, no committed record is lost and no master warns of a loss (S18, S19). In memory, and
// with damaged disks, each loss is reported (S13), also of what a fence has committed in an asynchronous cache.
func TestCommitChaos(t *testing.T) {
	t.Parallel()
	for n, c := range effort.Every(4, commitClusters) {
		kinds := []string{"disk", "damaged", "memory", "fenced"}
		if *hours < 2 { // that is less than one run for each kind, so the clusters take the kinds in turn
			kinds = []string{kinds[n%len(kinds)]}
		}
		for _, kind := range kinds {
			t.Run(fmt.Sprint(c, ", ", kind), func(t *testing.T) {
				sum := new(total)
				inParallel(t, max(1, int(*hours/2)), func(i uint64) *Scenario {
					sc := c.chaos(i, kind == "disk" || kind == "damaged", kind == "damaged")
					if kind == "fenced" {
						sc.Cache = CacheFenced
					}
					return sc
				}, sum.add)
				if sum.acked == 0 {
					t.Error("nothing was committed")
				}
				t.Logf("%v, %d commits, %d openings without some", sum, sum.acked, sum.lost)
			})
		}
	}
}

// TestSilentMasterWithSynchronousCache: with a quorum the successor of a silent master has a proof, so it waits no
// longer than with an asynchronous cache, and does not warn.
func TestSilentMasterWithSynchronousCache(t *testing.T) {
	t.Parallel()
	clusters := []string{nodes(3), nodes(2) + "node w nocopy", nodes(2) + "store true"}
	for _, cluster := range clusters {
		for _, durable := range []bool{false, true} {
			takeOver := func(cache string) time.Duration {
				r := mustRun(t, parse(`quorum 2
					cache %s
					durable %v
					barrier 500ms
					%s
					0s start all
					30s crash master
					50s expect takeovers 1
					50s expect at-most cache.maybe-lost 0
					50s expect at-most cache.lost 0`, cache, durable, cluster))
				if len(r.Violations) > 0 {
					t.Fatalf("%q, %s, durable %v: %v", cluster, cache, durable, r.Violations[0])
				}
				return r.TakeOvers[0]
			}
			// The two runs differ by the jitter of the heartbeats.
			if sync, async := takeOver("sync"), takeOver("async"); sync > async+time.Second {
				t.Errorf("%q, durable %v: the take-over takes %v, and %v with an asynchronous cache",
					cluster, durable, sync, async)
			}
		}
	}
}

// TestLossInAsynchronousCache: a master warns if it cannot prove that it has what fences have committed in memory. It
// does not warn if it can, or if nobody has waited for a commit.
func TestLossInAsynchronousCache(t *testing.T) {
	for _, c := range []struct {
		name, cache, story string
		warnings           int
	}{
		{"all crash", "fenced", "30s crash all; 40s start all", 1},
		{"all crash, then stop gracefully", "fenced", "30s crash all; 40s start all; 41s stop all; 45s start all", 1},
		{"all stop gracefully", "fenced", "30s stop all; 50s start all", 0},
		{"the master crashes", "fenced", "30s crash master", 0},
		{"all crash without a fence", "async", "30s crash all; 40s start all", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := mustRun(t, parse(`quorum 2
				seed 1
				cache %s
				%s
				0s start all
				%s
				90s expect event cache.maybe-lost %[4]d
				90s expect at-most cache.maybe-lost %[4]d`,
				c.cache, nodes(3), strings.ReplaceAll(c.story, "; ", "\n"), c.warnings))
			if len(r.Violations) > 0 {
				t.Error(r.Violations[0])
			}
		})
	}
}
