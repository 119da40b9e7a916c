package messages

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// send passes a call through its line to a session, as a program under an instance does.
func (m *master) send(program *ledger.Session, c ledger.Call) {
	m.t.Helper()
	call, err := ledger.ParseLine(c.AppendLine(nil))
	m.must(err)
	_, err = program.Call(call)
	m.must(err)
}

func TestLateEffectGetsAdviceUntilItIsAcknowledged(t *testing.T) {
	m := newMaster(t)
	var left context.Context
	m.deliver("order", func(ctx context.Context) error { left = ctx; return nil })
	_ = m.effect(left, "deploy", nil)

	wantOrder(t, m.advice(), "unfinished: ", `"deploy" never runs`, `"order"`, "durable workflow")
	m.expectListed("unfinished")
	m.Acknowledge()
	m.expectNoAdvice("after acknowledge")
}

func TestAtMost100MistakesGetAdvice(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	for i := range 101 {
		c := ledger.Call{Op: ledger.OpMistake, Mode: ledger.NestedWrite, Workflow: fmt.Sprint(i), Error: "/out/a"}
		m.send(program, c)
	}

	if got := strings.Count(m.advice(), `wrote to "/out/a"`); got != 100 {
		t.Errorf("the advice names %d mistakes, want 100", got)
	}
}

func TestFailedFilesOfAllPatternsGetOneAdviceBesideALoss(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	consume := func(number uint64, count int, newest string, age time.Duration) {
		source := ledger.Call{Op: ledger.OpSource, Mode: ledger.Reading, Delivery: number, Workflow: "feeds"}
		source.Brokers = ledger.FolderScheme + "/srv"
		source.Advice = "day.csv was overwritten"
		files := ledger.Call{Op: ledger.OpFailedFiles, Delivery: number, Count: count, Message: newest, Lasted: age}

		m.send(program, source)
		m.send(program, files)
		m.send(program, source) // The next report of the source keeps the count.
	}

	consume(1, 2, "old.csv@1", time.Hour)
	consume(2, 3, "new.xml@2", time.Minute)
	wantOrder(t, m.advice(), "source-differs: ", "overwritten", "unfinished: ", `"new.xml@2"`, "newest of 5 such files")

	program.Close()
	m.expectNoAdvice("after the end of the program")
}
