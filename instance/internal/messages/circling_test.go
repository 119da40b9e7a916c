package messages

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

func TestCirclingMessagesGetAdviceUntilTheySucceed(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	report := func(mode ledger.Mode, id string) {
		program.Post(ledger.Call{Op: ledger.OpCircling, Mode: mode, Workflow: "orders", Message: id, Error: "poison"})
	}

	for _, id := range []string{"o-18", "o-17", "o-18"} {
		report("", id)
	}
	wantOrder(t, m.advice(), "unfinished: ", "2 failed messages", `"poison"`, "PoisonTopic", "messages retry", "o-17")

	report(ledger.Withdrawn, "o-17")
	wantOrder(t, m.advice(), "1 failed message circles", "o-18")

	report(ledger.Withdrawn, "o-18")
	m.expectNoAdvice("after the last success")
}
