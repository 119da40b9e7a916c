package instance

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// A failed notification is a problem until an operator acknowledges it.
func TestAcknowledge(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	cfg := c.config("a")
	cfg.Set = append(cfg.Set, `failover.notify.command=/bin/sh -c 'test "$0" != master'`)
	c.run(cfg, idle)
	c.tells(cfg, admin.ProblemNotify)
	st, err := adminclient.New(cfg.SocketPath).Acknowledge(t.Context())
	if err != nil || hasProblem(st, admin.ProblemNotify) {
		t.Errorf("after the acknowledgement: %v, %v", st.Problems, err)
	}
	if !slices.Contains(st.Cleared, admin.ProblemNotify) {
		t.Errorf("the answer names %q as cleared, want notify among them", st.Cleared)
	}
}

func TestLossIsAProblem(t *testing.T) {
	n := newCluster(t).node("a", idle)
	defer n.close()
	status := func() admin.Status { return n.facts(election.View{}).Status() }
	advised := func() bool {
		return hasProblem(admin.Status{Problems: status().Advice}, admin.AdviceEntriesUnconfirmed)
	}
	for _, tt := range []struct {
		event   election.EventType
		quorum  int
		problem bool
	}{
		{election.EventMaybeLost, 0, false},
		{election.EventMaybeLost, 2, true},
		{election.EventLogLost, 0, true},
	} {
		n.settings.Election.Quorum = tt.quorum
		n.observeElection(election.Event{Type: tt.event})
		if hasProblem(status(), admin.ProblemEntriesLost) != tt.problem || advised() == tt.problem {
			t.Errorf("after %+v: %v, advice %v", tt, status().Problems, status().Advice)
		}
		_, err := api{Node: n}.AcknowledgeAll(t.Context())
		if err != nil || hasProblem(status(), admin.ProblemEntriesLost) || advised() {
			t.Errorf("after the acknowledgement: %v, %v", status().Problems, err)
		}
	}
}

func hasProblem(st admin.Status, code string) bool {
	return slices.ContainsFunc(st.Problems, func(p admin.Finding) bool { return p.Code == code })
}
