package adapter

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestWhoMayConsume(t *testing.T) {
	w, m := open(t)
	if _, err := Open(t.Context(), "test", nil); err == nil {
		t.Error("a consumer needs no workflow")
	}
	m.ledger.ShareWithSlaves()
	m.ledger.End()
	if _, err := Open(t.Context(), "test", w.step); !errors.Is(err, errOnSlave) {
		t.Errorf("a slave got %v", err)
	}
	work := context.WithValue(t.Context(), ledger.HandoverKey{}, ledger.ErrStopping)
	if _, err := Open(work, "test", w.step); err != nil {
		t.Errorf("the work of a master whose lease has lapsed got %v", err)
	}
}

func TestIDIsOneThatDeliverAccepts(t *testing.T) {
	w, m := open(t)
	longest := strings.Repeat("x", ledger.MaxID)
	for id, want := range map[string]string{longest: longest, longest + "x": "sha256:", "\xff": "sha256:"} {
		if got := ID(w, id, nil, strings.Clone); !strings.HasPrefix(got, want) {
			t.Errorf("an id of %d bytes became %q", len(id), got)
		}
	}
	if m.log.Len() > 0 {
		t.Errorf("the log is %s", &m.log)
	}
}

func TestOnlyARecordedErrorIsFinalAndNoHandover(t *testing.T) {
	recorded := profiler.Permanent(ledger.ErrStopping)
	for err, final := range map[error]bool{recorded: true, errors.Join(recorded, delivery.ErrUnrecorded): false} {
		if IsFinal(err) != final || IsHandover(err) == final {
			t.Errorf("%q: IsFinal is %t, and IsHandover %t", err, IsFinal(err), IsHandover(err))
		}
	}
}

func TestExhaustedMessageIsReportedAfterTheContextHasEnded(t *testing.T) {
	w, m := open(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w.ReportExhausted(ctx, "o-17", ledger.ErrStopping)
	if ends := m.ledger.LooseEnds(); len(ends) != 1 || ends[0].Key != "o-17" {
		t.Errorf("the loose ends are %+v", ends)
	}
}

func TestWhatAReportLogsAndSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m := open(t)
		s, refused := w.Source(nil), errors.New("refused")
		for i, step := range []struct {
			after  time.Duration
			err    error
			logged string
			sent   call.SourceState
		}{
			{0, nil, "", call.Reading},
			{time.Second, nil, "", ""},
			{CheckInterval, nil, "", call.Reading},
			{0, refused, "WARN", call.Unreadable},
			{time.Second, refused, "", call.Unreadable},
			{logInterval, refused, "WARN", call.Unreadable},
			{0, ErrAbsent, "WARN", call.Absent},
			{0, nil, "INFO", call.Reading},
		} {
			time.Sleep(step.after)
			s.Report(t.Context(), step.err)
			var logged string
			var sent call.SourceState
			for _, line := range strings.Split(m.log.String(), "level=")[1:] {
				logged += strings.Fields(line)[0]
			}
			for _, source := range m.notices.Sources() {
				sent += source.State
			}
			if logged != step.logged || sent != step.sent {
				t.Errorf("report %d has logged %q and sent %q", i, logged, sent)
			}
			m.log.Reset()
			s.Close(t.Context())
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if s.Report(ended, ended.Err()); m.log.Len() > 0 {
			t.Errorf("a consumer that stops has logged %s", &m.log)
		}
	})
}

func TestOnlyASourceThatIsReadHasAdvice(t *testing.T) {
	w, m := open(t)
	s := w.Source(nil)
	s.Describe(Advice{Cause: "raise it"}, time.Hour)
	for err, want := range map[error]string{nil: "raise it", ErrAbsent: ""} {
		s.Report(t.Context(), err)
		if got := m.notices.Sources()[0]; got.Advice != want || m.notices.Redelivery("orders") != time.Hour {
			t.Errorf("after %v the report is %+v", err, got)
		}
	}
}
