package diagnose

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	examples "github.com/interlok-ha/interlok-ha/test/findings"
)

func TestEntriesAtRisk(t *testing.T) {
	const ours, theirs = " replace the entries of a, w with those of b", " replace the entries of b with those of a, w"
	describe := func(facts string, names ...string) group {
		g := group{names: names, agreed: strings.Contains(facts, "agreed")}
		g.hasMaster = strings.Contains(facts, "master")
		if strings.Contains(facts, "longer") {
			g.log = heartbeat.LogPos{Epoch: 1, N: 20}
		}
		return g
	}
	for _, tt := range []struct{ own, other, want string }{
		{"", "agreed longer", "promote --force, even in this group, would" + ours},
		{"longer", "agreed", "promote --force in this group would" + theirs},
		{"agreed", "agreed longer", "promote --force in this group would" + theirs},
		{"agreed", "master longer", "promote --force in this group would" + theirs},
		{"master longer", "agreed", "promote --force in the other group would" + ours},
		{"longer", "agreed master", "the other group's master will" + ours},
		{"agreed master", "longer", "this group's master will" + theirs},
		{"agreed master", "agreed master", "the service runs in both"},
	} {
		if got := entriesAtRisk(describe(tt.own, "w", "a"), describe(tt.other, "b")); got != tt.want {
			t.Errorf("%q beside %q: %s, want %s", tt.own, tt.other, got, tt.want)
		}
	}
}

func TestTwoClustersAfterRestore(t *testing.T) {
	restoredLog := heartbeat.LogPos{Epoch: 10_000_001, N: 5}
	reportsOtherMaster := func(f *Facts) {
		f.Reports = map[heartbeat.InstanceID]peerinfo.Report{idB: {OtherMasters: []string{"x at 10.0.0.9"}}}
	}

	for name, tt := range map[string]struct {
		change func(*Facts)
		want   string
	}{
		"the restored machine has given way": {func(f *Facts) {
			f.View.Strangers = []election.Stranger{{Name: "x", Agreed: true, Old: true}}
		}, "The old cluster still runs on x"},
		"the old machine follows the restored master": {func(f *Facts) {
			f.View.Peers, f.View.Follow.Epoch = nil, restoredLog.Epoch
			f.View.Strangers = []election.Stranger{{Name: "x", Master: true, Restored: true, Log: restoredLog}}
		}, "promote --force in this group would"},
		"the old machine has a master of its own": {func(f *Facts) {
			f.View.Strangers = []election.Stranger{{Name: "x", Master: true, Restored: true, Log: restoredLog}}
		}, "the service runs in both"},
		"only a slave receives from the other master": {func(f *Facts) {
			f.View.State = heartbeat.StateMaster
			reportsOtherMaster(f)
		}, "b hears the other cluster's master, x at 10.0.0.9"},
		"that slave has fallen silent": {func(f *Facts) {
			f.View.State, f.View.Peers[1].Age = heartbeat.StateMaster, 2*lease
			reportsOtherMaster(f)
		}, ""},
		"this instance is another slave": {reportsOtherMaster, ""},
	} {
		f := well()
		tt.change(f)

		var got string
		for _, problem := range f.find([]check{secondCluster, masterCacheUnreachable}) {
			got += examples.Whole(problem)
		}
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") || strings.Contains(got, "repair") {
			t.Errorf("%s: the problem is %q, want one with %q", name, got, tt.want)
		}
	}
}

func TestOtherMasters(t *testing.T) {
	own, other := netip.MustParseAddrPort("10.0.0.1:1"), netip.MustParseAddrPort("10.0.0.9:1")
	v := well().View
	v.Peers[0].Addr = own
	v.Strangers = []election.Stranger{
		{Name: "m", Addr: own, Master: true}, {Name: "x", Addr: other, Master: true}, {Name: "y", Addr: other},
	}
	if got, want := OtherMasters(v), []string{"x at 10.0.0.9"}; !slices.Equal(got, want) {
		t.Errorf("the other masters are %q, want %q", got, want)
	}
}
