package ledger_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func TestCancelStoresThePartsThatEndedSinceTheLastWrite(t *testing.T) {
	cluster := new(memory.Cluster)
	l := ledger.New(cluster.Promote(false))
	session := l.NewSession()
	for _, c := range []ledger.Call{
		{Op: ledger.OpBegin, Workflow: "files", Message: "f", Interrupt: func(error) {}},
		{Op: ledger.OpEach, Effect: "post"},
		{Op: ledger.OpEffect, Effect: "post", EffectID: "1", Digest: 3},
		{Op: ledger.OpEffect, Effect: "post", EffectID: "2", Digest: 5},
		{Op: ledger.OpEffectEnd, Effect: "post", EffectID: "1", Mode: ledger.Completed},
	} {
		c.Delivery = 1
		if _, err := session.Call(c); err != nil {
			t.Fatal(err)
		}
	}

	if err := l.Cancel("f"); err != nil {
		t.Fatal(err)
	}
	stored := cluster.Records()[0]
	if got := stored.CountParts(stored.Checkpoints...); got.Done != 1 || got.Open != 1 {
		t.Errorf("the stored parts are %v, want one done and one open", got)
	}
}
