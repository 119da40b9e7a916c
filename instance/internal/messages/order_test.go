package messages

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestListSelectsTheExactOrderKey(t *testing.T) {
	const odd = `<"ü\>`
	m := newMaster(t)
	tasks := m.work()
	start := func(id, key string) {
		m.must(m.engine.Start(t.Context(), flowapi.Run{Workflow: "w", ID: id, OrderKey: key}))
	}

	// This run has the order key "a", but its result contains the JSON text with which the order key "ab" is stored. A
	// query for "ab" must not find the run.
	start("done", "a")
	end := flowapi.Report{Attempt: (<-tasks).Attempt, Op: flowapi.OpComplete, Result: []byte(`{"orderKey":"ab"}`)}
	_, err := m.engine.Report(t.Context(), end)
	m.must(err)

	for id, key := range map[string]string{"1": "a", "2": "a", "3": "ab", "4": "A", "5": odd, "a": ""} {
		start(id, key)
	}

	for _, tt := range []struct {
		q    admin.MessageQuery
		want string
	}{
		{admin.MessageQuery{OrderKey: "a"}, "1 2 done"},
		{admin.MessageQuery{OrderKey: "a", State: admin.MessageInFlight}, "1 2"},
		{admin.MessageQuery{OrderKey: "a", Workflow: "other"}, ""},
		{admin.MessageQuery{OrderKey: "ab"}, "3"},
		{admin.MessageQuery{OrderKey: odd}, "5"},
		{admin.MessageQuery{Search: "ab", Deep: true}, ""},
	} {
		tt.q.Limit = 10
		page := m.List(t.Context(), tt.q)

		var ids []string
		for _, found := range page.Messages {
			ids = append(ids, found.ID)
		}
		slices.Sort(ids)
		if got := strings.Join(ids, " "); got != tt.want || page.Matches != len(ids) {
			t.Errorf("%+v finds %q and counts %d, want %q", tt.q, got, page.Matches, tt.want)
		}
	}
}

func TestShortListCountsOnlyTheRunsOfItsOrderKey(t *testing.T) {
	t.Parallel()
	m := newMaster(t)
	for i := range 3000 {
		run := flowapi.Run{Workflow: "w", ID: fmt.Sprint(i), OrderKey: fmt.Sprint(i % 100)}
		m.must(m.engine.Start(t.Context(), run))
	}

	if got := m.List(t.Context(), admin.MessageQuery{OrderKey: "7", Limit: 1}).Matches; got != 30 {
		t.Errorf("the list counts %d runs, want 30", got)
	}
}

func TestRefusedRetryNamesTheFlagThatEndsThePause(t *testing.T) {
	m := newMaster(t)
	tasks := m.work()
	m.start("w", "u-1")
	_, err := m.engine.Report(t.Context(),
		flowapi.Report{Attempt: (<-tasks).Attempt, Op: flowapi.OpFail, Error: "busy", Ms: 36_000_000})
	m.must(err)

	_, err = m.Retry(t.Context(), admin.MessageRef{ID: "u-1"})
	if refusal, ok := errors.AsType[*admin.Error](err); !ok || !strings.Contains(refusal.Mend, "retry --now") {
		t.Errorf("the error is %#v, want a refusal that names the flag", err)
	}
	if d := m.show("u-1", true); d.Phase != flowapi.Retrying || !strings.Contains(d.Now, "--now") {
		t.Errorf("the run is %s, and its advice is %q, want retrying and the flag", d.Phase, d.Now)
	}

	got, err := m.Retry(t.Context(), admin.MessageRef{ID: "u-1", Now: true})
	m.must(err)
	if got.Phase != flowapi.Working {
		t.Errorf("after the retry the run is %s, want working", got.Phase)
	}
}

func TestRetriesWithMoreWaitForTheLastOne(t *testing.T) {
	m := newMaster(t)
	for _, id := range []string{"1", "2", "3"} {
		m.must(m.engine.Start(t.Context(), flowapi.Run{Workflow: "w", ID: id, OrderKey: "k"}))
		_, err := m.Cancel(t.Context(), admin.MessageRef{ID: id})
		m.must(err)
	}

	for _, id := range []string{"3", "2", "1"} {
		_, err := m.Retry(t.Context(), admin.MessageRef{ID: id, More: true})
		m.must(err)
	}
	if _, err := m.Retry(t.Context(), admin.MessageRef{ID: "unknown"}); admin.KindOf(err) != admin.KindUnknown {
		t.Errorf("the last retry returns %v, want that the run is unknown", err)
	}

	second := m.show("2", true)
	third := m.show("3", true)
	if second.Behind != "1" || second.Place >= third.Place {
		t.Errorf("the run 2 is behind %q in the place %d, want it behind 1, and before the place %d",
			second.Behind, second.Place, third.Place)
	}
}

func TestBehindNamesTheChildThatKeepsATurn(t *testing.T) {
	const child = "p/1/(w)#1"
	m := newMaster(t)
	tasks := m.work()
	for _, id := range []string{"1", "2"} {
		m.must(m.engine.Start(t.Context(), flowapi.Run{Workflow: "p", ID: id, OrderKey: "k"}))
	}
	m.must(m.engine.Start(t.Context(), flowapi.Run{Workflow: "w", ID: child, Child: true}))
	begin := flowapi.Report{Attempt: (<-tasks).Attempt, Op: flowapi.OpBegin, Step: "a#1"}
	begin.RaiseCancelled = true
	_, err := m.engine.Report(t.Context(), begin)
	m.must(err)

	_, err = m.Cancel(t.Context(), admin.MessageRef{ID: "1"})
	m.must(err)
	if d := m.show("2", true); d.Behind != child || d.BehindWorkflow != "w" || !strings.Contains(d.Now, child) {
		t.Errorf("the run is behind %q of %q, and its advice is %q, want the child", d.Behind, d.BehindWorkflow, d.Now)
	}
	if d := m.show(child, true); !strings.Contains(d.Now, "cancelled ancestor p/1") {
		t.Errorf("the advice for the child is %q, want it to name the parent", d.Now)
	}
}
