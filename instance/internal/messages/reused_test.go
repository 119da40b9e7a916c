package messages

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

func TestReusedIDGetsAdvice(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Notices.Open()
	for _, id := range []string{"mail/o-17", "mail/o-18"} {
		m.must(program.Note(&call.Mistake{Kind: call.ReusedID, Workflow: "orders", Message: id}))
		wantOrder(t, m.advice(), "source-differs: ", `"orders"`, id, "another payload", "Options.ID")
	}

	m.expectListed("")
	m.Acknowledge()
	m.expectNoAdvice("after acknowledge")
}
