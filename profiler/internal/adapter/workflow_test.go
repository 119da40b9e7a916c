package adapter

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/profiler"
)

type master struct {
	ledger  *ledger.Ledger
	notices notices.Board
	log     strings.Builder
}

func (m *master) Ledger() *ledger.Ledger   { return m.ledger }
func (m *master) Notices() *notices.Board  { return &m.notices }
func (m *master) Observe([]profiler.Event) {}

func open(t *testing.T) (*Workflow, *master) {
	t.Helper()
	m := &master{ledger: ledger.New(new(memory.Cluster).Promote(false))}
	p, _ := profiler.New(profiler.Config{Plugins: []profiler.Plugin{m}})
	w, err := Open(t.Context(), "test", p.Workflow("orders"))
	if err != nil {
		t.Fatal(err)
	}
	w.Log = slog.New(slog.NewTextHandler(&m.log, nil))
	return w, m
}

func TestPanicsAreLoggedWithTheirStack(t *testing.T) {
	w, m := open(t)
	id := ID(w, "o-17", func(string) string { panic("no key") }, strings.ToUpper)
	_, err := w.Try(t.Context(), id, &Declaration{}, func(context.Context, Attempt) error {
		panic(profiler.Permanent(errors.New("no customer")))
	})
	if id != "O-17" || err == nil || IsFinal(err) {
		t.Errorf("the try of %q has returned %v", id, err)
	}
	if strings.Count(m.log.String(), t.Name()+".func") != 2 {
		t.Errorf("the log is %s", &m.log)
	}
}

func TestFailureLastsUntilTheSourceIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := open(t)
		s := w.Source([]string{"kafka:9092"})
		for i, step := range []struct {
			err  error
			mode call.SourceState
			age  time.Duration
		}{
			{Missing("the topic", false), call.Waiting, 0},
			{errors.New("refused"), call.Unreadable, 0},
			{Missing("the topic", true), call.Unreadable, time.Minute},
			{nil, call.Reading, 0},
			{errors.New("refused"), call.Unreadable, 0},
		} {
			s.Report(t.Context(), step.err)
			if got := m.notices.Sources()[0]; got.State != step.mode || time.Since(got.Since) != step.age {
				t.Errorf("report %d is %+v", i, got)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestReportShowsNoCredentials(t *testing.T) {
	w, m := open(t)
	s := w.Source([]string{"nats://shop:secret@secret@a:4222", "secret@b:4222"})
	s.Report(t.Context(), errors.New(`get "https://c/token?key=secret": refused`))
	got := m.notices.Sources()[0]
	if got.Brokers != "nats://a:4222, b:4222" || got.Error != `get "https://c/token": refused` {
		t.Errorf("the report is %+v", got)
	}
	if strings.Contains(m.log.String(), "secret") {
		t.Errorf("the log is %s", &m.log)
	}
}

func TestHandoverIsRecognisedByItsKind(t *testing.T) {
	for why, want := range map[error]bool{
		ledger.ErrBeforeSignal:                 true,
		&stream.Error{Kind: "unavailable"}:     true,
		&stream.Error{Kind: "full"}:            false,
		errors.New(ledger.ErrStopping.Error()): false,
	} {
		if got := IsHandover(errors.Join(why, delivery.ErrUnrecorded)); got != want {
			t.Errorf("%#v: got %v", why, got)
		}
	}
}
