package electiontest

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// loneMaster is the beginning of a scenario in which a commits alone, with the vote of a store that keeps old values.
const loneMaster = `seed %d
	quorum 2
	cache sync
	durable true
	barrier 500ms
	store true
	node a position=1
	node b position=2
	0s store keeps
	0s start all
	30s crash b
	36s expect lent 1
	`

// The write that ends a loan times out, and arrives when the master relies on the loan again. If it succeeded, b would
// take over without the committed records.
func TestLateReturnOfQuietLoan(t *testing.T) {
	inParallel(t, effort.Count(2, 10), func(seed uint64) *Scenario {
		return parse(loneMaster+`36s store hold
			36s start b
			38s crash b
			56s expect commits yes
			56s crash a
			57s store release
			57s start b
			90s expect none
			90s start a
			120s expect commits yes`, seed)
	}, func(*Report) {})
}

// No committed record is lost when the writes of a loan arrive late.
func TestQuietLoanChaos(t *testing.T) {
	t.Parallel()
	cluster := commitCluster{names: "a b", quorum: 2, store: true}
	sum := new(total)
	inParallel(t, max(1, int(*storeHours*5)), func(seed uint64) *Scenario {
		sc := cluster.chaos(seed, true, false)
		sc.Actions = append(sc.Actions,
			Action{Verb: "store", Args: []string{"keeps"}}, Action{Verb: "store", Args: []string{"ok"}})
		return withStore(sc, "ok ok ok slow hang hold release release")
	}, sum.add)

	if sum.acked == 0 {
		t.Error("nothing was committed")
	}
	t.Logf("%v, %d commits, %d openings without some", sum, sum.acked, sum.lost)
}
