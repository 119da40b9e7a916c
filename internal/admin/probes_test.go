package admin

import (
	"strings"
	"testing"
)

// Ready is who works, or could.
func TestReady(t *testing.T) {
	for _, tt := range []struct {
		change func(*Status)
		want   string // "" = ready
	}{
		{func(*Status) {}, ""},
		{func(s *Status) {
			s.Instance.Starting, s.Instance.Unready = true, ListOf([]Finding{{Code: "starting", Text: "its work is starting"}})
		}, "its work is starting"},
		{func(s *Status) { s.Instance.State = StateListening }, "listening"},
		{func(s *Status) { s.Instance.State = StateClaiming }, "claiming"},
		{func(s *Status) { s.Instance.State = StateDrained }, "drained"},
		{func(s *Status) { s.Instance.State = StateDraining }, "draining"},
		{func(s *Status) { s.Instance.State = StateFault }, "fault"},
		{func(s *Status) { s.Instance.State = StateSlave }, ""},
		{func(s *Status) {
			s.Instance.State, s.Instance.Unready = StateSlave, ListOf([]Finding{{Code: UnreadyLacking}})
		}, ""},
		{func(s *Status) { s.Instance.State = StateMaintenance }, "maintenance"},
		{func(s *Status) {
			s.Instance.State, s.Instance.Unready = StateSlave, ListOf([]Finding{{Code: "witness", Text: "it is a witness"}})
		}, "it is a witness"},
		{func(s *Status) {
			s.Instance.State, s.Instance.Unready = StateMaintenance, ListOf([]Finding{{Code: "health", Text: "its health check fails"}})
		}, "its health check fails"},
		{func(s *Status) { s.Instance.State, s.Master = StateSlave, nil }, "no master"},
		{func(s *Status) {
			s.Instance.State, s.Votes, s.Problems = StateSlave, &Votes{Needed: 2, Heard: 2}, []Finding{{Code: ProblemWitness, Text: "the witness has no vote"}}
		}, "the witness has no vote"},
		{func(s *Status) {
			s.Instance.State, s.Votes, s.Problems = StateSlave, &Votes{Needed: 2, Heard: 3}, []Finding{{Code: ProblemWitness}}
		}, ""},
		{func(s *Status) {
			s.Instance.State, s.Master, s.Votes = StateClaiming, nil, &Votes{Needed: 2, Heard: 1}
		}, "too few votes are heard: 1, and 2 are needed"},
	} {
		node := newFakeNode()
		tt.change(&node.status)
		for _, method := range []string{"GET", "HEAD", "OPTIONS"} {
			w := ask(node, method, "/readyz", "")
			want := map[bool]int{true: 200, false: 503}[tt.want == ""]
			if w.Code != want || !strings.Contains(w.Body.String(), tt.want) {
				t.Errorf("%s of %s: %d %s, want %d %q", method, node.status.Instance.State, w.Code, w.Body, want, tt.want)
			}
			if w := ask(node, method, "/master", ""); node.status.Instance.Role == RoleMaster && node.status.Instance.State == StateMaster && (w.Code != want || !strings.Contains(w.Body.String(), tt.want)) {
				t.Errorf("%s /master: %d %s, want %d %q", method, w.Code, w.Body, want, tt.want)
			}
		}
	}
}
