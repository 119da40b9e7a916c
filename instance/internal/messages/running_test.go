package messages

import (
	"context"
	"io"
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// withOldAttempts returns a cluster in which two orders began to ship minutes ago. The program of "cut-off" has ended,
// and that of "slow" still works.
func withOldAttempts(t *testing.T) *master {
	m := newMaster(t)
	for _, id := range []string{"cut-off", "slow"} {
		program := m.cfg.Ledger.NewSession()
		program.Post(&call.Begin{Workflow: "orders", Message: id})
		program.Post(&call.Effect{Name: "ship"})
		if id == "cut-off" {
			program.Close()
		}
	}

	for _, a := range m.both() {
		a.clockOffset = 2 * stuck.StallTime
	}
	return m
}

func TestSlaveSaysWhatTheMasterSaysAboutAnAttempt(t *testing.T) {
	m := withOldAttempts(t)
	m.wantListed(admin.MessageQuery{State: "in-doubt"}, "cut-off")

	for id, state := range map[string]string{"slow": admin.EventInProgress, "cut-off": admin.EventInDoubt} {
		want := m.show(id, true)
		got, err := m.slave.Show(t.Context(), admin.MessageRef{ID: id}, true)
		m.must(err)

		if got.Effects[0].State != state || got.MaybeRunning {
			t.Errorf("the slave shows %s as %+v, want an effect that is %s", id, got, state)
		}
		says := func(d admin.MessageDetail) []any { return []any{d.Now, d.Findings, d.Story, d.Unfinished} }
		if !reflect.DeepEqual(says(got), says(want)) {
			t.Errorf("about %s the slave says\n%+v\nand the master\n%+v", id, says(got), says(want))
		}
	}
}

func TestSlaveThatCannotAskListsAnAttemptWithoutAdvice(t *testing.T) {
	m := withOldAttempts(t)
	q := admin.MessageQuery{State: "in-doubt", Limit: 10}
	m.slave.List(t.Context(), q) // This answer must not outlive the connection.
	m.slave.cfg.AskMaster = func(context.Context) ([]byte, error) { return nil, io.EOF }

	p := m.slave.List(t.Context(), q)
	if len(p.Messages) != 2 || !p.Messages[0].MaybeRunning || !p.Messages[1].MaybeRunning {
		t.Errorf("the slave lists %+v, want both orders as possibly running", p.Messages)
	}

	d, err := m.slave.Show(t.Context(), admin.MessageRef{ID: "slow"}, true)
	m.must(err)
	if d.Now != stuck.MaybeRunningText || d.Findings != nil || d.Effects[0].State != admin.EventInProgress {
		t.Errorf("the slave shows %+v, want a step in progress, and no advice", d)
	}
}

func TestSlaveDistrustsAnAnswerThatItsCopyHasNotReached(t *testing.T) {
	system.MostlyWaits(t)
	m := withOldAttempts(t)
	m.slave.cfg.AskMaster = func(context.Context) ([]byte, error) { return []byte(`{"epoch":1,"n":1000000}`), nil }

	d, err := m.slave.Show(t.Context(), admin.MessageRef{ID: "slow"}, true)
	m.must(err)
	if !d.MaybeRunning {
		t.Errorf("the slave shows %+v, although the attempt may have succeeded", d)
	}
}

func TestSlaveThatCannotAskShowsARunAsPossiblyRunning(t *testing.T) {
	m := newMaster(t)
	tasks := m.work()
	m.start("w", "r")
	<-tasks
	m.both()
	show := func() admin.MessageDetail {
		d, err := m.slave.Show(t.Context(), admin.MessageRef{Workflow: "w", ID: "r"}, true)
		m.must(err)
		return d
	}

	if got, want := show(), m.show("r", true); got.MaybeRunning || got.Now != want.Now {
		t.Errorf("the slave says %q, and the master %q", got.Now, want.Now)
	}

	m.slave.cfg.AskMaster = func(context.Context) ([]byte, error) { return nil, io.EOF }
	if got := show(); !got.MaybeRunning || got.Now != stuck.MaybeRunningText {
		t.Errorf("without the master, the slave says %q, want that the run is possibly running", got.Now)
	}
}
