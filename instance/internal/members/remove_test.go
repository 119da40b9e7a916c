package members

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

func idOf(name rune) announce.Machine { return announce.Machine{Node: [4]byte{byte(name)}, Mark: 1} }

// viewWith returns the view of the master a with the given live peers. s is a spare, and v and w are witnesses.
func viewWith(peers string) election.View {
	v := election.View{State: heartbeat.StateMaster, Member: idOf('a'), Needed: 2, Votes: 1}
	v.Voters = []election.VoterView{{Member: v.Member, Votes: 1, Heard: true}}
	for _, name := range peers {
		p := election.PeerView{Member: idOf(name), Confirmed: true}
		p.Why.Set(name >= 'v', announce.ReasonWitness)
		if v.Peers = append(v.Peers, p); name == 's' {
			v.Spares = []string{"s"}
			continue
		}
		v.Votes++
		v.Voters = append(v.Voters, election.VoterView{Member: p.Member, Votes: 1, Heard: true})
	}
	return v
}

func TestRemovingARunningMember(t *testing.T) {
	var roster Roster
	for _, tt := range []struct {
		peers     string
		gone      rune
		confirmed bool
		want      string
	}{
		{"bcs", 'a', false, "<nil>"},
		{"bcs", 's', false, "<nil>"},
		{"bc", 'c', false, "fewer failures"},
		{"bc", 'c', true, "<nil>"},
		{"b", 'b', true, "needs 2 votes"},
		{"vw", 'a', true, "no instance could be master"},
	} {
		err := roster.checkRemoval(viewWith(tt.peers), string(tt.gone), []Member{{ID: idOf(tt.gone)}}, tt.confirmed)
		if !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("case %+v: checkRemoval = %v, want %q", tt, err, tt.want)
		}
	}
	err := roster.checkRemoval(election.View{}, "c", nil, true)
	if !strings.Contains(fmt.Sprint(err), "no master") {
		t.Errorf("without a master: %v", err)
	}
}

func TestReplacementUnderTheSameName(t *testing.T) {
	old, v := Member{ID: idOf('c'), Name: "c"}, viewWith("bc")
	old.ID.Mark, v.Peers[1].Name = 7, "c"
	r := New(Config{
		Dir:       t.TempDir(),
		Name:      "a",
		Stored:    List{Members: []Member{old}},
		View:      func() (election.View, error) { return v, nil },
		Tell:      func(election.Input) {},
		VersionOf: func(election.PeerView) string { return "" },
		Interval:  time.Second,
	})
	for range 2 {
		err := r.Remove(t.Context(), "c", false)
		l := statedir.ReadList(r.cfg.Dir)
		if err != nil || len(l.Removals) != 1 || l.Removals[0].ID != old.ID || !includes(l.Members, idOf('c')) {
			t.Fatalf("Remove = %v, and the list is %+v; want only the old c removed", err, l)
		}
	}
	if _, running := r.toRemove(v, "c", true); !includes(running, idOf('c')) {
		t.Error("--yes does not mean the running machine")
	}
	v.Peers[0].Name = "c"
	if err := r.Remove(t.Context(), "c", true); !strings.Contains(fmt.Sprint(err), "instances named c run") {
		t.Errorf("two run under the name: %v", err)
	}
}
