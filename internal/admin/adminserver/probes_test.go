package adminserver

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Ready is who works, or could.
func TestReady(t *testing.T) {
	for _, tt := range []struct {
		change func(*admin.Status)
		want   string // "" = ready
	}{
		{func(*admin.Status) {}, ""},
		{func(s *admin.Status) {
			s.Instance.Starting, s.Instance.Unready = true, admin.ListOf([]admin.Finding{
				{Code: "starting", Text: "its work is starting"},
			})
		}, "its work is starting"},
		{func(s *admin.Status) { s.Instance.State = admin.StateListening }, "listening"},
		{func(s *admin.Status) { s.Instance.State = admin.StateClaiming }, "claiming"},
		{func(s *admin.Status) { s.Instance.State = admin.StateDrained }, "drained"},
		{func(s *admin.Status) { s.Instance.State = admin.StateDraining }, "draining"},
		{func(s *admin.Status) { s.Instance.State = admin.StateFault }, "fault"},
		{func(s *admin.Status) { s.Instance.State = admin.StateSlave }, ""},
		{func(s *admin.Status) {
			s.Instance.State, s.Instance.Unready = admin.StateSlave, admin.ListOf(
				[]admin.Finding{{Code: admin.UnreadyLacking}},
			)
		}, ""},
		{func(s *admin.Status) { s.Instance.State = admin.StateMaintenance }, "maintenance"},
		{func(s *admin.Status) {
			s.Instance.State, s.Instance.Unready = admin.StateSlave, admin.ListOf([]admin.Finding{{Code: "witness",
				Text: "it is a witness"}})
		}, "it is a witness"},
		{func(s *admin.Status) {
			s.Instance.State, s.Instance.Unready = admin.StateMaintenance, admin.ListOf([]admin.Finding{
				{Code: "health", Text: "its health check fails"},
			})
		}, "its health check fails"},
		{func(s *admin.Status) { s.Instance.State, s.Master = admin.StateSlave, nil }, "no master"},
		{func(s *admin.Status) {
			s.Instance.State, s.Votes, s.Problems = admin.StateSlave, &admin.Votes{Needed: 2,
				Heard: 2}, []admin.Finding{{Code: admin.ProblemWitness, Text: "the witness has no vote"}}
		}, "the witness has no vote"},
		{func(s *admin.Status) {
			s.Instance.State, s.Votes, s.Problems = admin.StateSlave, &admin.Votes{Needed: 2,
				Heard: 3}, []admin.Finding{{Code: admin.ProblemWitness}}
		}, ""},
		{func(s *admin.Status) {
			s.Instance.State, s.Master, s.Votes = admin.StateClaiming, nil, &admin.Votes{Needed: 2, Heard: 1}
		}, "too few votes are heard: 1, and 2 are needed"},
	} {
		node := newFakeNode()
		tt.change(&node.status)
		for _, method := range []string{"GET", "HEAD", "OPTIONS"} {
			w := ask(node, method, "/readyz", "")
			want := map[bool]int{true: 200, false: 503}[tt.want == ""]
			if w.Code != want || !strings.Contains(w.Body.String(), tt.want) {
				t.Errorf("%s of %s: %d %s, want %d %q", method, node.status.Instance.State, w.Code, w.Body, want,
					tt.want)
			}
			if w := ask(node, method, "/master", ""); node.status.Instance.Role == admin.RoleMaster &&
				node.status.Instance.State == admin.StateMaster &&
				(w.Code != want || !strings.Contains(w.Body.String(), tt.want)) {
				t.Errorf("%s /master: %d %s, want %d %q", method, w.Code, w.Body, want, tt.want)
			}
		}
	}
}
