package diagnose

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

func TestWitnessConfirmsOnlyWhatEveryMemberReports(t *testing.T) {
	w, a, b := heartbeat.InstanceID{1}, heartbeat.InstanceID{2}, heartbeat.InstanceID{3}
	entries := func(n string) peerinfo.Report {
		return peerinfo.Report{Settings: map[string]string{"failover.cache.max.entries": n}}
	}
	for name, change := range map[string]func(*Facts){
		"agrees":          func(*Facts) {},
		"differs":         func(f *Facts) { f.Reports[b] = entries("100") },
		"runs 0.5.0":      func(f *Facts) { delete(f.Reports, b) },
		"is silent":       func(f *Facts) { f.View.Peers[1].Age = time.Hour },
		"has stopped":     func(f *Facts) { f.View.Peers = f.View.Peers[:1] },
		"awaits a reload": func(f *Facts) { f.Reports[b] = peerinfo.Report{Files: peerinfo.Edited} },
		"has a bad file":  func(f *Facts) { f.Reports[b] = peerinfo.Report{Files: peerinfo.Invalid} },
	} {
		f := &Facts{
			ID:       w,
			Settings: &config.Settings{Name: "w", Election: config.Election{Delay: time.Second, Retries: 5}},
			View:     election.View{Peers: []election.PeerView{{ID: a, Name: "a"}, {ID: b, Name: "b"}}},
			Members:  statedir.List{Members: []statedir.Member{{Name: "a"}, {Name: "b"}, {Name: "w"}}},
			Reports:  map[heartbeat.InstanceID]peerinfo.Report{w: {}, a: entries("500"), b: entries("500")},
		}
		change(f)
		c, advice := f.comparison()
		if c.Same != (name == "agrees") || (len(advice) > 0) != (name == "differs") {
			t.Errorf("if b %s, the result is %+v with the advice %v", name, c, advice)
		}
		if len(advice) > 0 && !strings.Contains(advice[0].Text, "max.entries: 500 on a; 100 on b") {
			t.Errorf("the advice is %v", advice)
		}
	}
}

func TestKeysThatDifferRightAfterAReloadAreListedWithoutAdvice(t *testing.T) {
	a, b := heartbeat.InstanceID{1}, heartbeat.InstanceID{2}
	f := &Facts{
		ID:       a,
		Settings: &config.Settings{Name: "a", Election: config.Election{Delay: time.Second, Retries: 5}},
		View:     election.View{Peers: []election.PeerView{{ID: b, Name: "b"}}},
		Reports: map[heartbeat.InstanceID]peerinfo.Report{
			a: {Keys: []string{"old", "new"}},
			b: {Keys: []string{"old"}},
		},
	}

	f.JustReloaded = true
	if c, advice := f.comparison(); len(c.Differing) != 1 || len(advice) > 0 {
		t.Errorf("right after a reload: %+v with the advice %v, want one difference and no advice", c, advice)
	}

	f.JustReloaded = false
	if c, advice := f.comparison(); len(c.Differing) != 1 || len(advice) == 0 {
		t.Errorf("later: %+v with the advice %v, want one difference and advice", c, advice)
	}
}
