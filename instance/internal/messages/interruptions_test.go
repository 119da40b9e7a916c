package messages

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestInterruptedAttemptEndsWithItsTerm(t *testing.T) {
	at := func(second int64) *admin.Time { return &admin.Time{Time: time.Unix(1000+second, 0)} }
	term := func(instance string, from, to int64) admin.Term {
		return admin.Term{Instance: instance, From: *at(from), To: at(to)}
	}
	attempt := func(instance string, second int64) []admin.MessageEvent {
		return []admin.MessageEvent{{Type: admin.EventAttempt, Instance: instance, Time: at(second)}}
	}

	for name, tt := range map[string]struct {
		terms []admin.Term
		later []admin.MessageEvent
		want  *admin.Time
	}{
		"a kill":                 {[]admin.Term{term("a", -90, -1), term("a", 0, 24)}, attempt("b", 30), at(24)},
		"nobody has resumed it":  {[]admin.Term{term("a", 0, 24), term("a", 50, 60)}, nil, at(24)},
		"a term noticed late":    {[]admin.Term{term("a", 11, 24)}, nil, at(24)},
		"an end noticed late":    {[]admin.Term{term("a", 0, 24)}, attempt("b", 23), at(23)},
		"an end before a step's": {[]admin.Term{term("a", 0, 10)}, nil, at(11)},
		"only the program died":  {[]admin.Term{term("a", 0, 24)}, attempt("a", 15), nil},
		"the term goes on":       {[]admin.Term{{Instance: "a", From: *at(0)}}, nil, nil},
		"a forgotten term":       {[]admin.Term{term("b", 0, 24), term("a", 50, 60)}, nil, nil},
	} {
		d := admin.MessageDetail{Story: slices.Concat(attempt("a", 10), []admin.MessageEvent{
			{Type: admin.EventCompleted, Time: at(10), TookUs: 1_000_000},
			{Type: admin.EventInterrupted},
		}, tt.later)}
		a := API{cfg: Config{Terms: func(context.Context) []admin.Term { return tt.terms }}}
		a.dateInterruptions(t.Context(), &d)

		got := d.Story[2].Time
		if (got == nil) != (tt.want == nil) || (got != nil && !got.Equal(tt.want.Time)) {
			t.Errorf("%s: the attempt ends at %v, want %v", name, got, tt.want)
		}
	}
}

func TestMessagesAndRunsShowTheEndOfAnInterruptedAttempt(t *testing.T) {
	m := newMaster(t)
	began := time.Now()
	tasks := m.work()
	m.start("w", "run")
	m.step(<-tasks, "ship#1", flowapi.Report{})
	m.order("order", errCutOff)
	m.takeOver(2)

	end := admin.Time{Time: began.Add(time.Hour)}
	m.cfg.Terms = func(context.Context) []admin.Term {
		return []admin.Term{{Instance: "a", From: admin.Time{Time: began.Add(-time.Hour)}, To: &end}}
	}
	for _, events := range [][]admin.MessageEvent{m.show("order", true).Story, m.show("run", true).Timeline} {
		last := events[len(events)-1]
		if last.Type != admin.EventInterrupted || last.Time == nil || !last.Time.Equal(end.Time) {
			t.Errorf("the last event is %+v, want an interruption at %v", last, end)
		}
	}
}
