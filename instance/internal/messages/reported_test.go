package messages

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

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
	program := m.cfg.Notices.Open()
	for i := range 101 {
		c := &call.Mistake{Kind: call.NestedWrite, Workflow: fmt.Sprint(i), Path: "/out/a"}
		m.must(program.Note(c))
	}

	if got := strings.Count(m.advice(), `wrote to "/out/a"`); got != 100 {
		t.Errorf("the advice names %d mistakes, want 100", got)
	}
}

func TestFailedFilesOfAllPatternsGetOneAdviceBesideALoss(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Notices.Open()
	consume := func(number uint64, count int, newest string, age time.Duration) {
		source := &call.Source{State: call.Reading, Consumer: number, Workflow: "feeds"}
		source.Folder = "/srv"
		source.Advice = "day.csv was overwritten"
		files := &call.FailedFiles{Consumer: number, Count: count, Newest: newest, Age: age}

		m.must(program.Note(source))
		m.must(program.Note(files))
		m.must(program.Note(source)) // The next report of the source keeps the count.
	}

	consume(1, 2, "old.csv@1", time.Hour)
	consume(2, 3, "new.xml@2", time.Minute)
	wantOrder(t, m.advice(), "source-differs: ", "overwritten", "unfinished: ", `"new.xml@2"`, "newest of 5 such files")

	program.Close()
	m.expectNoAdvice("after the end of the program")
}
