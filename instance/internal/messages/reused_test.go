package messages

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

func TestReusedIDGetsAdvice(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	for _, id := range []string{"mail/o-17", "mail/o-18"} {
		program.Post(ledger.Call{Op: ledger.OpMistake, Mode: ledger.ReusedID, Workflow: "orders", Message: id})
		wantOrder(t, m.advice(), "source-differs: ", `"orders"`, id, "another payload", "Options.ID")
	}

	m.expectListed("")
	m.Acknowledge()
	m.expectNoAdvice("after acknowledge")
}
