package messages

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func (m *master) sweep() stuck.Findings {
	s := Sweeper{Room: 100}
	s.Sweep(m.t.Context(), m.API)
	return s.Findings(shell.Target{})
}

func TestStatusNamesASourceThatCannotBeRead(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Notices.Open()
	for _, c := range []struct {
		state            call.SourceState
		lasts            time.Duration
		problems, advice int
	}{
		{call.Unreadable, time.Second, 0, 0},
		{call.Unreadable, time.Minute, 1, 0},
		{call.Reading, time.Hour, 0, 0},
		{call.Waiting, time.Hour, 0, 1},
		{call.Unreadable, time.Hour, 1, 0},
	} {
		sent := call.Source{State: c.state, Workflow: "orders", Brokers: "k:9092", Lasted: c.lasts}
		if c.state != call.Reading {
			sent.Error = "no\n"
		}
		m.must(program.Note(&sent))
		if f := m.sweep(); len(f.Problems) != c.problems || len(f.Advice) != c.advice {
			t.Fatalf("%s for %s: %v", c.state, c.lasts, f)
		}
	}
	for _, want := range []string{"orders", "k:9092", `no\u000a`} {
		if p := m.sweep().Problems[0]; p.Code != admin.ProblemSource || !strings.Contains(p.Text, want) {
			t.Errorf("%v lacks %s", p, want)
		}
	}
	if program.Close(); len(m.sweep().Problems) > 0 {
		t.Error("the problem outlasts its program")
	}
}

func TestMessageThatFailsBeforeItsFirstEffectIsFound(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	outcomes := []call.Outcome{call.Failed, call.Failed, call.Failed, call.Failed, call.Completed}
	for i, outcome := range outcomes {
		program.Post(&call.Begin{Workflow: "orders", Message: "o-17"})
		_, err := program.Call(&call.End{Outcome: outcome})
		m.must(err)
		if i == 0 {
			m.backdate("o-17", 2*stuck.StallTime)
		}
		f := m.sweep()
		if got, want := len(f.Advice) == 1, i == 2 || i == 3; got != want {
			t.Errorf("after try %d: %v", i+1, f)
		}
	}
}

func TestMissingTopicIsAProblemOnceTheWorkflowHasConsumed(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	program.Post(&call.Begin{Source: record.Ordered, Workflow: "orders", Message: "o-17"})
	program.Post(&call.End{Outcome: call.Completed})

	consumer := m.cfg.Notices.Open()
	for _, c := range []struct {
		workflow         string
		state            call.SourceState
		problems, advice int
	}{
		{"orders", call.Absent, 1, 0},
		{"orders", call.Waiting, 0, 1},
		{"refunds", call.Absent, 0, 1},
	} {
		m.must(consumer.Note(&call.Source{State: c.state, Workflow: c.workflow, Lasted: time.Hour}))
		if f := m.sweep(); len(f.Problems) != c.problems || len(f.Advice) != c.advice {
			t.Errorf("%s is %s: %v", c.workflow, c.state, f)
		}
	}
}

func TestLastDeliveryThatAStopRefusesIsAProblemOfTheNextMaster(t *testing.T) {
	for id, want := range map[string]int{"done": 0, "new": 1} {
		m := newMaster(t)
		program := m.cfg.Ledger.NewSession()
		program.Post(&call.Begin{Source: record.Repeats, Workflow: "orders", Message: "done"})
		program.Post(&call.End{Outcome: call.Completed})
		sent := &call.Exhausted{Workflow: "orders", Message: id, Error: "refused"}
		program.Post(sent)
		m.cfg.Ledger.End()
		m.cfg.Ledger.Open()
		m.cfg.Ledger.Search()
		if f := m.LooseEnds(); len(f.Problems) != want {
			t.Errorf("the message is %s; got %v, want %d problems", id, f, want)
		}
	}
}

func TestExhaustedMessageIsAProblemUntilItIsAcknowledged(t *testing.T) {
	for _, hasEffect := range []bool{false, true} {
		m := newMaster(t)
		program := m.cfg.Ledger.NewSession()
		program.Post(&call.Begin{Source: record.Repeats, Workflow: "orders", Message: "o-17"})
		if hasEffect {
			program.Post(&call.Effect{Name: "charge"})
			program.Post(&call.EffectEnd{Outcome: call.Failed, Name: "charge"})
		}
		program.Post(&call.End{Outcome: call.Failed, Exhausted: true})
		for _, want := range []int{1, 0} {
			m.cfg.Ledger.End()
			m.cfg.Ledger.Open()
			m.cfg.Ledger.Search()
			if f := m.LooseEnds(); len(f.Problems) != want {
				t.Errorf("with an effect: %v; got %v, want %d problems", hasEffect, f, want)
			}
			m.Acknowledge()
		}
	}
}

// backdate makes the first attempt of a message older.
func (m *master) backdate(key string, by time.Duration) {
	f, _ := m.get(key)
	r := f.Record()
	r.Since -= by.Milliseconds()
	f.SetJournal(&r)
	value, err := f.MarshalBinary()
	m.must(err)

	_, err = m.entries.Write(m.t.Context(), key, value, f.Cached.InFlight)
	m.must(err)
}

func TestConsumerThatReadsCanHaveAdvice(t *testing.T) {
	m := newMaster(t)
	sent := &call.Source{State: call.Reading, Workflow: "orders", Advice: "a\n"}
	m.must(m.cfg.Notices.Open().Note(sent))
	if f := m.sweep(); len(f.Problems) > 0 || len(f.Advice) != 1 || !strings.Contains(f.Advice[0].Text, `a\u000a`) {
		t.Errorf("the findings are %v", f)
	}
}

func TestMessageIsNotAbandonedDuringItsBackOff(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	program.Post(&call.Begin{Source: record.Repeats, Workflow: "orders", Message: "o-17"})
	program.Post(&call.Effect{Name: "charge"})
	program.Post(&call.EffectEnd{Outcome: call.Completed, Name: "charge"})
	program.Post(&call.End{Outcome: call.Failed})

	consumer := m.cfg.Notices.Open()
	for _, c := range []struct {
		workflow   string
		redelivery time.Duration
		age        time.Duration
		advice     int
	}{
		{"orders", 0, time.Hour, 1},
		{"orders", 2 * time.Hour, time.Hour, 0},
		{"orders", 2 * time.Hour, 3 * time.Hour, 1},
		{"refunds", 2 * time.Hour, time.Hour, 1},
		{"orders", 48 * time.Hour, 30 * time.Hour, 0},
	} {
		sent := &call.Source{State: call.Reading, Workflow: c.workflow, Redelivery: c.redelivery}
		m.must(consumer.Note(sent))
		m.clockOffset = c.age
		if f := m.sweep(); len(f.Problems) > 0 || len(f.Advice) != c.advice {
			t.Errorf("%+v: findings = %v, want no problem and %d pieces of advice", c, f, c.advice)
		}
		m.expectUnfinished(c.advice)
	}
}

// expectUnfinished checks how many messages a filter for the unfinished ones selects, on the master and on the slave.
func (m *master) expectUnfinished(want int) {
	m.t.Helper()
	m.slave.clockOffset = m.clockOffset
	for i, a := range m.both() {
		got := a.List(m.t.Context(), admin.MessageQuery{State: delivery.StateUnfinished, Limit: 10}).Messages
		if len(got) != want {
			m.t.Errorf("after %v instance %d lists %q as unfinished, want %d", m.clockOffset, i, keysOf(got), want)
		}
	}
}

func TestRetriedFileMayWaitWhileItsFolderIsConsumed(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	program.Post(&call.Begin{Workflow: "files", Message: "day.csv"})
	_, err := program.Call(&call.End{Outcome: call.Permanent})
	m.must(err)
	_, err = program.Call(&call.Due{Workflow: "files"})
	m.must(err)

	m.must(m.cfg.Ledger.Retry("day.csv"))
	m.clockOffset = time.Hour

	consumer := m.cfg.Notices.Open()
	for _, c := range []struct {
		workflow, folder, brokers string
		wantTrouble               bool
	}{
		{"files", "/feeds", "", false},
		{"other", "/feeds", "", true},
		{"files", "", "k:9092", true},
	} {
		source := call.Source{State: call.Reading, Workflow: c.workflow, Folder: c.folder, Brokers: c.brokers}
		m.must(consumer.Note(&source))
		f, _ := m.get("day.csv")
		if got := m.troubles(&f); (len(got) > 0) != c.wantTrouble {
			t.Errorf("while %s reads %s, troubles = %v, want any: %v",
				c.workflow, c.folder+c.brokers, got, c.wantTrouble)
		}
		if !c.wantTrouble {
			m.expectUnfinished(0)
		}
	}
}
