package diagnose

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// The tests in statements_*_test.go show that each condition of a statement counts. This file has their helpers.

// statement is a text that an operator sees in one situation, and not in similar ones.
type statement struct {
	says   string // This is a part of the result of everythingShown.
	when   when
	unless unless
}

type (
	// when lists the changes to the facts of well that together cause a statement.
	when []func(*Facts)
	// unless lists further changes, of which each alone removes the statement.
	unless []func(*Facts)
)

func checkStatements(t *testing.T, all []statement) {
	t.Helper()
	for _, s := range all {
		if got := everythingShown(factsWith(s.when...)); !strings.Contains(got, s.says) {
			t.Errorf("want %q in:\n%s", s.says, got)
		}

		for i, exception := range s.unless {
			if got := everythingShown(factsWith(together(s.when...), exception)); strings.Contains(got, s.says) {
				t.Errorf("with exception %d, want no %q in:\n%s", i+1, s.says, got)
			}
		}
	}
}

// everythingShown returns the findings, the sections of the status and the metrics of facts that have lasted.
func everythingShown(f *Facts) string {
	var text strings.Builder
	f.Lasting = f.find(f.Protocol.Checks.transient)
	s := f.Status()
	for _, p := range slices.Concat(s.Problems, s.Advice) {
		fmt.Fprintln(&text, p.Code, p.Summary, p.Detail, p.Remedies.Items(), p.Text)
	}

	for _, section := range []any{s.Instance, s.Service, s.Votes, s.Peers, s.Cache, s.Cache.Copy, s.Comparison} {
		fmt.Fprintf(&text, "%+v\n", section)
	}

	var metrics promtext.Metrics
	f.WriteMetrics(&metrics, Counters{LogDropped: new(uint64(7))})
	for line := range strings.Lines(metrics.String()) {
		if !strings.HasPrefix(line, "#") {
			text.WriteString(line)
		}
	}
	return text.String()
}

func factsWith(changes ...func(*Facts)) *Facts {
	f := well()
	f.ID = heartbeat.InstanceID{9}
	together(changes...)(f)
	return f
}

func together(changes ...func(*Facts)) func(*Facts) {
	return func(f *Facts) {
		for _, change := range changes {
			change(f)
		}
	}
}

// lasting lets the instance observe its facts, and then lets time pass.
func lasting(d time.Duration) func(*Facts) {
	return func(f *Facts) {
		f.Uptime = f.NextUptime()
		f.Now = f.Now.Add(d)
	}
}

// ofPeer returns a change to the peer with this name.
func ofPeer(name string, change func(*election.PeerView)) func(*Facts) {
	return func(f *Facts) {
		i := slices.IndexFunc(f.View.Peers, func(p election.PeerView) bool { return p.Name == name })
		change(&f.View.Peers[i])
	}
}

func peerAge(name string, age time.Duration) func(*Facts) {
	return ofPeer(name, func(p *election.PeerView) { p.Age = age })
}

func peerState(name string, state heartbeat.State) func(*Facts) {
	return ofPeer(name, func(p *election.PeerView) { p.State = state })
}

func peerWhy(name string, why announce.Reasons) func(*Facts) {
	return ofPeer(name, func(p *election.PeerView) { p.Why = why })
}

func peerService(name string, service announce.Service) func(*Facts) {
	return ofPeer(name, func(p *election.PeerView) { p.Service = service })
}

func peerLog(name string, n uint64) func(*Facts) {
	return ofPeer(name, func(p *election.PeerView) { p.Log.N = n })
}

func peerRemoved(name string) func(*Facts) {
	return ofPeer(name, func(p *election.PeerView) { p.Removed = true })
}

func peerSilent(name string) func(*Facts) { return peerAge(name, lease) }
func peerMaster(name string) func(*Facts) { return peerState(name, heartbeat.StateMaster) }

func ownWhy(why announce.Reasons) func(*Facts) { return func(f *Facts) { f.View.Why = why } }
func quorumOf(n int) func(*Facts)              { return func(f *Facts) { f.Settings.Election.Quorum = n } }
func votesOf(n int) func(*Facts)               { return func(f *Facts) { f.View.Votes = n } }
func equipped(words string) func(*Facts)       { return func(f *Facts) { equip(f, words) } }

func asSlave(f *Facts)         { f.View.State = heartbeat.StateSlave }
func asListener(f *Facts)      { f.View.State = heartbeat.StateListening }
func asWitness(f *Facts)       { f.View.Why = announce.ReasonWitness }
func followingM(f *Facts)      { f.View.Follow.Instance = idM }
func notAgreed(f *Facts)       { f.View.Agreed = false }
func withClusterID(f *Facts)   { f.Settings.ClusterID = "0a" }
func tooFewVotes(f *Facts)     { f.View.NoMajority, f.View.ForceHelps = tooFew, true }
func namedVoters(f *Facts)     { f.Settings.Election.Voters = []string{"a", "b", "m"} }
func disconnected(f *Facts)    { f.Cache.Following.Connected = false }
func outOfSync(f *Facts)       { f.Cache.Following.InStep = false }
func byPositions(f *Facts)     { f.Protocol = Protocol{Checks: PositionChecks, IsJava: isJava} }
func withUnit(f *Facts)        { f.Settings.Units = []string{"web.service"} }
func laterGeneration(f *Facts) { f.OtherGeneration = someAddress.Addr() }

// masterGone leaves only the slaves a and b.
func masterGone(f *Facts) {
	f.View.Follow = heartbeat.Sighting{}
	f.View.Peers = f.View.Peers[1:]
}

var someAddress = netip.MustParseAddrPort("192.0.2.9:2710")
