package ledger_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func TestCancelStoresThePartsThatEndedSinceTheLastWrite(t *testing.T) {
	cluster := new(memory.Cluster)
	l := ledger.New(cluster.Promote(false))
	session := l.NewSession()
	for _, c := range []call.Call{
		&call.Begin{Workflow: "files", Message: "f", Interrupt: func(error) {}},
		&call.Each{Name: "post"},
		&call.Effect{Name: "post", ID: "1", Digest: 3},
		&call.Effect{Name: "post", ID: "2", Digest: 5},
		&call.EffectEnd{Name: "post", ID: "1", Outcome: call.Completed},
	} {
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
