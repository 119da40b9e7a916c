package diagnose

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

func TestParseAbout(t *testing.T) {
	for about, want := range map[string][2]string{
		"":                               {},
		"1.2.0 ":                         {"1.2.0"},
		"1.2.0 https://192.0.2.9:8080":   {"1.2.0", "https://192.0.2.9:8080"},
		"1.2.0 http://0.0.0.0:8080":      {"1.2.0", "http://192.0.2.1:8080"},
		"1.2.0 http://[::]:8080":         {"1.2.0", "http://192.0.2.1:8080"},
		"1.2.0 http://127.0.0.1:8080":    {"1.2.0"}, // only its own machine reaches that
		"1.2.0 javascript://192.0.2.9:1": {"1.2.0"},
		"1.2.0 http://example.org/":      {"1.2.0"},
		"\x1b[2J":                        {`\u001b[2J`},
	} {
		if version, url := parseAbout(about, netip.MustParseAddr("192.0.2.1")); version != want[0] || url != want[1] {
			t.Errorf("parseAbout(%q) = %q, %q; want %q, %q", about, version, url, want[0], want[1])
		}
	}
}

// A master that is known only through other instances has an id, and no more.
func TestWhereMaster(t *testing.T) {
	f := well()
	f.View.Peers[0].Addr = netip.MustParseAddrPort("192.0.2.1:2710")
	if got := f.WhereMaster(); got != "m on 192.0.2.1:2710" {
		t.Errorf("a master whose heartbeats arrive: %s", got)
	}
	f.View.Peers = f.View.Peers[1:]
	if got := f.WhereMaster(); got != idM.String() {
		t.Errorf("a master whose heartbeats do not arrive: %s", got)
	}
}

// The alarms are the missing key and the problems. The metrics count only the problems, and have each code.
func TestAlarms(t *testing.T) {
	f := well()
	f.Settings.Election.Quorum = 0
	f.View.Fault = "the clock stands still"
	st := f.Status()
	alarms := []string{st.Advice[0].Text, st.Problems[0].Text}
	if st.Advice[0].Code != admin.AdviceKeyUnset || !slices.Equal(st.Alarms, alarms) {
		t.Errorf("the alarms are %q, want %q", st.Alarms, alarms)
	}
	var m promtext.Metrics
	f.WriteMetrics(&m, Counters{})
	want := []string{"interlok_ha_alarms 1"}
	for _, code := range admin.Problems() {
		value := 0
		if code == admin.ProblemFault {
			value = 1
		}
		want = append(want, fmt.Sprintf("interlok_ha_problem{code=%q} %d", code, value))
	}
	for _, line := range want {
		if !strings.Contains(m.String(), "\n"+line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
}

// With protocol 3.3 an instance can leave without a word, so a slave whose pings are missing is not called one.
func TestSlaveWithoutPings(t *testing.T) {
	for pings, want := range map[time.Duration]string{2: admin.StateSlave, 3: "silent"} {
		f := well()
		with33(f)
		f.Settings.Design = config.Design33
		f.Settings.Ping.Interval = 3 * time.Second
		f.View.Peers = []election.PeerView{{State: heartbeat.StateSlave, Age: pings * f.Settings.Ping.Interval}}
		if got := f.Status().Peers[0].State; got != want {
			t.Errorf("after %d intervals the slave is %s, want %s", pings, got, want)
		}
	}
}

func TestFailbackAdvice(t *testing.T) {
	for wait, want := range map[time.Duration]bool{time.Minute: false, time.Hour: true} {
		f := well()
		f.Settings.Failback, f.FailbackWait = time.Minute, wait
		if got := f.Status().Advice; hasKey(got, admin.Finding{Code: admin.AdviceFailbackWaits}) != want {
			t.Errorf("with a wait of %v the advice is %v", wait, got)
		}
	}
}

func TestCandidateAndWitnessNameTheService(t *testing.T) {
	candidate := well()
	candidate.Settings.Election.Candidate = true
	candidate.Settings.Units = []string{"a.service", "b.timer"}
	candidate.Settings.Network.Addresses = []vip.Address{
		{Prefix: netip.MustParsePrefix("192.0.2.9/24"), Interface: "eth0"},
		{Prefix: netip.MustParsePrefix("2001:db8::9/64"), Interface: "eth0"},
	}

	reported, _ := candidate.Settings.Compared()
	witness := well()
	witness.View.Why = announce.ReasonWitness
	witness.Reports = map[heartbeat.InstanceID]peerinfo.Report{idM: {Settings: reported}}

	for name, f := range map[string]*Facts{"candidate": candidate, "witness": witness} {
		s := f.serviceSection()
		if s.Units != `["a.service","b.timer"]` || s.Addresses != `["192.0.2.9","2001:db8::9"]` {
			t.Errorf("the %s names %s at %s, want both units and both addresses", name, s.Units, s.Addresses)
		}
	}
}

func TestSlavesWithAFailedStartAreMarked(t *testing.T) {
	f := well()
	failure := peerinfo.FailedStart{Time: f.Now}
	f.FailedStarts = map[heartbeat.InstanceID]peerinfo.FailedStart{f.ID: failure, idM: failure, idB: failure}

	s := f.Status()
	got := [...]bool{s.Instance.StartFailed, s.Peers[0].StartFailed, s.Peers[1].StartFailed}
	if want := [...]bool{true, false, true}; got != want {
		t.Errorf("StartFailed of a, the master and b = %v, want %v", got, want)
	}
}
