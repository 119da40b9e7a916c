package setup

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// The addresses are reserved for documentation, and nothing is sent to them.
func TestTokenOfARunningCluster(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	setUp := func(p Plan, o Options) *Machine {
		m, err := Prepare(t.Context(), p, o)
		must(err)
		_, err = m.Write(t.Context())
		must(err)
		return m
	}
	plan, _, err := InitFlags{Cluster: "o", Peers: []string{"203.0.113.1,203.0.113.2,203.0.113.3"}, Port: 2710}.Plan()
	must(err)
	plan.Key = "q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJA="
	state := failover.Named{Dir: t.TempDir(), Name: "a", Chosen: true}
	first := Options{Dir: t.TempDir(), First: true, Own: map[string]string{keyStateDir: state.Dir}}
	m := setUp(plan, first)
	if p := m.Invite(t.Context(), plan); p.Founded || p.ID == "" || p.Settings[keyID] != "" {
		t.Errorf("the first token: %+v", p)
	}

	store, _, _, err := state.Open(0)
	must(err)
	must(store.Save(election.State{Reigned: 1, Mark: 5}))
	must(store.Close())
	var list statedir.List
	for i := range byte(4) {
		at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{203, 0, 113, i + 1}), 2710)
		list.Members = append(list.Members, statedir.Member{ID: announce.Machine{Node: [4]byte{i}}, Addr: at})
	}
	forGood := statedir.Removal{Final: true}
	must(list.Remove(list.Members[2:3], forGood, time.Now()).Write(state.Dir))
	text, err := os.ReadFile(setUp(m.Invite(t.Context(), plan), Options{Dir: t.TempDir()}).File)
	must(err)
	for _, want := range []string{"founded = true\n", "peers = 203.0.113.1;203.0.113.2;203.0.113.4\n"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}

	if got := fmt.Sprint(setUp(plan, first).addressesToAdmit()); got != "[203.0.113.1 203.0.113.2 203.0.113.4]" {
		t.Errorf("the firewall admits %s, want the present members", got)
	}

	plan.Settings[keyPeers] = "203.0.113.1;203.0.113.2;203.0.113.4"
	if m := setUp(plan, first); len(m.written) > 0 {
		t.Errorf("init with today's machines writes %v", m.written[0].path)
	}
	must(list.Remove([]statedir.Member{{ID: state.Member("o")}}, forGood, time.Now()).Write(state.Dir))
	if _, err := Prepare(t.Context(), plan, first); !strings.Contains(fmt.Sprint(err), "was removed") {
		t.Errorf("on a removed machine: %v", err)
	}
}
