package doctor

import (
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

func TestJudge(t *testing.T) {
	s, err := config.Load(config.Source{Hostname: "a", Root: true, Sets: []string{"failover.cache.bind=:2711"}})
	if err != nil {
		t.Fatal(err)
	}
	all := func(o probe.Outcome) probe.Ports { return probe.Ports{Heartbeat: o, CacheTCP: o, CacheUDP: o} }
	at := netip.MustParseAddrPort("192.0.2.2:2710")
	for want, change := range map[string]func(*Machine, *peerProbe){
		"":                              func(*Machine, *peerProbe) {},
		"failed: no answer at TCP 2711": func(_ *Machine, v *peerProbe) { v.ports.CacheTCP = probe.Silent },
		"failed: it gets no answer from this machine at UDP 2711": func(_ *Machine, v *peerProbe) {
			v.report.Back.CacheUDP = probe.Silent
		},
		"failed: it is refused by this machine at UDP 2710": func(_ *Machine, v *peerProbe) {
			v.report.Back.Heartbeat = probe.Refused
		},
		"failed: nothing listens at UDP 2710, UDP 2711, TCP 2711": func(_ *Machine, v *peerProbe) {
			v.ports, v.report = all(probe.Refused), nil
		},
		"warning: UDP 2710, UDP 2711, TCP 2711 can be reached, " +
			"and no instance listens yet": func(p *Machine, v *peerProbe) {
			p.Status, v.ports, v.report = nil, all(probe.Refused), nil
		},
		"failed: no answer at UDP 2710, UDP 2711": func(p *Machine, v *peerProbe) {
			p.Status.Peers = []admin.Peer{{Address: at.String(), Version: "2"}}
			v.ports.Heartbeat, v.ports.CacheUDP, v.report = probe.Silent, probe.Silent, nil
		},
		"failed: it has another key": func(_ *Machine, v *peerProbe) { v.report, v.err = nil, probe.ErrOtherKey },
		`failed: failover.quorum is "2" there and "0" here`: func(_ *Machine, v *peerProbe) {
			v.report.Settings["failover.quorum"] = "2"
		},
		"warning: it runs version 2, and this is 1": func(_ *Machine, v *peerProbe) { v.report.Version = "2" },
		"failed: its clock differs by 1m0s":         func(_ *Machine, v *peerProbe) { v.skew = -time.Minute },
		"warning: its cache announces another address, 172.17.0.2:2711": func(_ *Machine, v *peerProbe) {
			v.report.Cache = netip.MustParseAddrPort("172.17.0.2:2711")
			v.report.Own = v.report.Cache.Addr()
		},
	} {
		p := Machine{Settings: s, Version: "1", Status: &admin.Status{Instance: admin.Instance{Version: "1"}}}
		v := &peerProbe{at: at, cachePort: 2711, ports: all(probe.Answered),
			report: &probe.Report{Version: "1", Settings: s.Shared(), Own: at.Addr(), Back: all(probe.Answered)}}
		change(&p, v)
		var cs Checks
		p.checkProbe(&cs, v)
		var got []string
		for _, c := range cs {
			if c.Result != OK && c.Remedy != "" {
				got = append(got, fmt.Sprint(c.Result, ": ", c.Text))
			}
		}
		if strings.Join(got, "\n") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Multicast leaves from the first address of an interface, so that is the address by which a member is known.
func TestPeerIsExaminedAtItsOwnAddress(t *testing.T) {
	own := netip.MustParseAddr("127.0.0.2")
	for nameThere, want := range map[string]string{"b": "127.0.0.2", "another": "127.0.0.1"} {
		at := answerAt(t, netip.MustParseAddrPort("127.0.0.1:0"), probe.Report{Name: "b", Own: own})
		answerAt(t, netip.AddrPortFrom(own, at.Port()), probe.Report{Name: nameThere, Own: own})
		v := &peerProbe{host: "127.0.0.1", at: at}
		Machine{Settings: &config.Settings{}}.examinePeer(t.Context(), v)
		if v.report == nil || v.at.Addr().String() != want || v.host != want {
			t.Errorf("with %s at the second address the visit is %+v, want one of %s", nameThere, v, want)
		}
	}
}

// answerAt answers probes until the test ends, and returns its address.
func answerAt(t *testing.T, at netip.AddrPort, report probe.Report) netip.AddrPort {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		t.Skip("this needs a second loopback address:", err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	r := &probe.Responder{
		Keys:   func() probe.Keys { return nil },
		Listed: func(netip.Addr) bool { return true },
		Report: func() probe.Report { return report },
	}
	go func() {
		for buf := make([]byte, 2048); ; {
			n, from, err := conn.ReadFromUDPAddrPort(buf)
			if err != nil {
				return
			}
			r.Handle(buf[:n], from.Addr(), func(b []byte) { _, _ = conn.WriteToUDPAddrPort(b, from) })
		}
	}()
	return netip.MustParseAddrPort(conn.LocalAddr().String())
}

func TestHeardInstancesThatWereNotChecked(t *testing.T) {
	peers := []admin.Peer{{Name: "b"}, {Name: "c"}, {Name: "d", State: "silent"}}
	var cs Checks
	Machine{Status: &admin.Status{Peers: peers}}.checkUnlisted(&cs, map[string]string{"b": "192.0.2.2"})
	if len(cs) != 1 || cs[0].Name != "c" {
		t.Errorf("the checks are %+v, want one about c", cs)
	}
}

func TestCommandThatASlaveLacks(t *testing.T) {
	missing := []string{filepath.Join(t.TempDir(), "orders")}
	s := &config.Settings{Election: config.Election{Candidate: true}}
	for _, p := range []Machine{
		{Settings: s, Command: missing},
		{Settings: s, Status: &admin.Status{Workload: &admin.Workload{Command: missing}}},
	} {
		var cs Checks
		if p.checkCommand(t.Context(), &cs); cs.Failed() != 1 {
			t.Errorf("the checks are %+v, want one that has failed", cs)
		}
	}
}

func TestOnlyComparedSettingsAreCalledTheSame(t *testing.T) {
	both, keys := []string{"a", "b"}, []string{"5a0c91e7"}
	for c, want := range map[*admin.Agreement]string{
		nil:                              "were not compared",
		{Compared: both[:1], Keys: keys}: "were not compared",
		{Compared: both, Keys: keys, Differing: []string{"failover.key"}}: "see interlok-ha status",
		{Compared: both}:             "not compared without a key",
		{Compared: both, Keys: keys}: "has the same key, settings, version and time",
	} {
		p := Machine{Status: &admin.Status{Comparison: c}}
		if got := p.describeEqualSettings("b"); !strings.HasSuffix(got, want) {
			t.Errorf("with %+v: %q, want %q", c, got, want)
		}
	}
}
