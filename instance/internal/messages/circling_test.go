package messages

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

func TestCirclingMessagesGetAdviceUntilTheySucceed(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Notices.Open()

	for _, id := range []string{"o-18", "o-17", "o-18"} {
		m.must(program.Note(&call.Circling{Workflow: "orders", Message: id, Topic: "poison"}))
	}
	wantOrder(t, m.advice(), "unfinished: ", "2 failed messages", `"poison"`, "PoisonTopic", "messages retry", "o-17")

	m.must(program.Note(&call.CirclingEnd{Workflow: "orders", Message: "o-17"}))
	wantOrder(t, m.advice(), "1 failed message circles", "o-18")

	m.must(program.Note(&call.CirclingEnd{Workflow: "orders", Message: "o-18"}))
	m.expectNoAdvice("after the last success")
}
