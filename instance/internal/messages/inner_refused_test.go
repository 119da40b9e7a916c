package messages

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// While too many messages are in flight, the cluster refuses the refused of each batch.
func TestNamesOfRefusedPartsTakeLittleMemoryTogether(t *testing.T) {
	const batches, most = 200, 64 << 10
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	refused := []ledger.Inner{{Workflow: "mails", ID: strings.Repeat("m", 2000)}}

	stored := 0
	for i := range batches {
		id := fmt.Sprint("batch-", i)
		program.Post(ledger.Call{Op: ledger.OpBegin, Workflow: "orders", Message: id})
		program.Post(ledger.Call{Op: ledger.OpEnd, Mode: ledger.Completed, Incomplete: true, RefusedInner: refused})

		f, _ := m.get(id)
		for _, p := range f.Record().RefusedInner {
			stored += len(p.ID)
		}
	}

	if stored == 0 || stored > most {
		t.Errorf("the names of the refused take %d bytes, want some, and at most %d", stored, most)
	}
	wantOrder(t, m.advice(), fmt.Sprintf("(1 of %d such messages)", batches))
}
