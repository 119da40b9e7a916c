package diagnose

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// withMembers gives the cluster an id, a full list of voters, and the stored member x.
func withMembers(f *Facts) {
	f.Settings.ClusterID, f.View.Needed = "0a", 2
	f.View.Voters = []election.VoterView{{Votes: 1}, {Votes: 1}, {Votes: 1}}
	f.Members.Members = []statedir.Member{{Name: "x"}}
}

func TestAdviceOnMembers(t *testing.T) {
	for _, tt := range []struct{ id, spares, code, want string }{
		{"0a", "d", admin.AdviceQuorumLow, ""},
		{"0a", "d e", admin.AdviceQuorumLow, "failover.quorum = 3"},
		{"0a", "", admin.AdviceIDUnset, ""},
		{"", "", admin.AdviceIDUnset, "Set failover.cluster.id = "},
	} {
		f, got := well(), ""
		withMembers(f)
		f.Settings.ClusterID, f.View.Spares = tt.id, strings.Fields(tt.spares)
		for _, a := range f.Status().Advice {
			if a.Code == tt.code {
				got = a.Text
			}
		}
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%+v: the advice is %q", tt, got)
		}
	}
}

func TestForceIsAdvisedWhereTheLogIsLongest(t *testing.T) {
	f := well()
	withMembers(f)
	tooFewVotes(f)
	f.View.Peers[1].Log.N = 7
	if got := f.VotesMissing(); !strings.HasSuffix(got, "run this on b: interlok-ha promote --force --yes") {
		t.Error(got)
	}
}

func TestAdvisedIDMovesNoState(t *testing.T) {
	for sets, want := range map[string]string{
		"":                              "failover.state.dir = /var/lib/interlok-ha/shop/a,",
		"failover.state.dir=/srv/state": "",
	} {
		f := well()
		s, err := config.Load(config.Source{
			Sets: strings.Fields("failover.cluster=shop " + sets), Hostname: "a", Root: true, Check: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		f.Settings, f.View.Agreed = s, true
		advice := f.Status().Advice
		i := slices.IndexFunc(advice, func(a admin.Finding) bool { return a.Code == admin.AdviceIDUnset })
		if i < 0 {
			t.Fatalf("%q: no id is advised", sets)
		}
		got := advice[i].Text
		if !strings.Contains(got, want) || want == "" && strings.Contains(got, "state.dir") {
			t.Errorf("%q: the advice is %q", sets, got)
		}
	}
}

func TestWitnessNamesTheWayOut(t *testing.T) {
	const witness, section = announce.ReasonWitness, `"Only the witness is left" in docs/recover.md`
	for name, tt := range map[string]struct {
		change   func(*Facts)
		otherKey bool
		ends     string
	}{
		"alone":                  {change: unready(witness), ends: section},
		"beside another witness": {change: unready(witness, witness), ends: section},
		"beside a candidate":     {change: unready(witness, witness, 0), ends: "status on c says what to do"},
		"beside another key":     {change: unready(witness), otherKey: true, ends: "2 votes are needed"},
		"no witness":             {change: unready(0, witness), ends: "out of reach: promote --force"},
	} {
		f := well()
		tt.change(f)
		tooFewVotes(f)
		f.OtherKey = tt.otherKey
		if got := f.VotesMissing(); !strings.HasSuffix(got, tt.ends) {
			t.Errorf("%s: %q, want %q at the end", name, got, tt.ends)
		}
	}
	page, err := os.ReadFile("../../../docs/recover.md")
	if err != nil || !strings.Contains(string(page), "## Only the witness is left") {
		t.Errorf("recover.md lacks the section that the problem names: %v", err)
	}
}
