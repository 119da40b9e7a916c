package doctor

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/probe"
)

func TestJudge(t *testing.T) {
	s, err := config.Load(config.Source{Hostname: "a", Root: true, Sets: []string{"failover.cache.bind=:2711"}})
	if err != nil {
		t.Fatal(err)
	}
	all := func(o probe.Outcome) probe.Ports { return probe.Ports{Heartbeat: o, CacheTCP: o, CacheUDP: o} }
	at := netip.MustParseAddrPort("192.0.2.2:2710")
	for want, change := range map[string]func(*Patient, *visit){
		"":                              func(*Patient, *visit) {},
		"failed: no answer at TCP 2711": func(_ *Patient, v *visit) { v.ports.CacheTCP = probe.Silent },
		"failed: it gets no answer from this machine at UDP 2711": func(_ *Patient, v *visit) {
			v.report.Back.CacheUDP = probe.Silent
		},
		"failed: it is refused by this machine at UDP 2710": func(_ *Patient, v *visit) {
			v.report.Back.Heartbeat = probe.Refused
		},
		"failed: nothing listens at UDP 2710, UDP 2711, TCP 2711": func(_ *Patient, v *visit) {
			v.ports, v.report = all(probe.Refused), nil
		},
		"warning: UDP 2710, UDP 2711, TCP 2711 can be reached, " +
			"and no instance listens yet": func(p *Patient, v *visit) {
			p.Status, v.ports, v.report = nil, all(probe.Refused), nil
		},
		"warning: its heartbeats arrive, but its release does not answer doctor": func(p *Patient, v *visit) {
			p.Status.Instance.Version = "0.1.0" // the package is new, and no instance has been restarted yet
			p.Status.Peers = []admin.Peer{{Address: at.String(), Version: "0.1.0"}}
			v.ports.Heartbeat, v.ports.CacheUDP, v.report = probe.Silent, probe.Silent, nil
		},
		"failed: no answer at UDP 2710, UDP 2711": func(p *Patient, v *visit) {
			p.Status.Peers = []admin.Peer{{Address: at.String(), Version: "2"}}
			v.ports.Heartbeat, v.ports.CacheUDP, v.report = probe.Silent, probe.Silent, nil
		},
		"warning: it cannot check its way to this machine, whose instance does not answer doctor\n" +
			"warning: it runs version 1, and this is 0.1.0": func(p *Patient, v *visit) {
			p.Status.Instance.Version = "0.1.0"
			v.report.Back.Heartbeat, v.report.Back.CacheUDP = probe.Silent, probe.Silent
		},
		"failed: it has another key": func(_ *Patient, v *visit) { v.report, v.err = nil, probe.ErrOtherKey },
		`failed: failover.quorum is "2" there and "0" here`: func(_ *Patient, v *visit) {
			v.report.Settings["failover.quorum"] = "2"
		},
		"warning: it runs version 2, and this is 1": func(_ *Patient, v *visit) { v.report.Version = "2" },
		"failed: its clock differs by 1m0s":         func(_ *Patient, v *visit) { v.skew = -time.Minute },
		"warning: its cache announces another address, 172.17.0.2:2711": func(_ *Patient, v *visit) {
			v.report.Cache = netip.MustParseAddrPort("172.17.0.2:2711")
			v.report.Own = v.report.Cache.Addr()
		},
	} {
		p := Patient{Settings: s, Version: "1", Status: &admin.Status{Instance: admin.Instance{Version: "1"}}}
		v := &visit{at: at, cachePort: 2711, ports: all(probe.Answered),
			report: &probe.Report{Version: "1", Settings: s.Shared(), Own: at.Addr(), Back: all(probe.Answered)}}
		change(&p, v)
		var cs Checks
		p.judge(&cs, v)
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

func TestHeardInstancesThatWereNotChecked(t *testing.T) {
	peers := []admin.Peer{{Name: "b"}, {Name: "c"}, {Name: "d", State: "silent"}}
	var cs Checks
	Patient{Status: &admin.Status{Peers: peers}}.checkUnlisted(&cs, map[string]string{"b": "192.0.2.2"})
	if len(cs) != 1 || cs[0].Name != "c" {
		t.Errorf("%+v", cs)
	}
}

func TestCommandThatASlaveLacks(t *testing.T) {
	missing := []string{filepath.Join(t.TempDir(), "orders")}
	s := &config.Settings{Election: config.Election{Candidate: true}}
	for _, p := range []Patient{
		{Settings: s, Command: missing},
		{Settings: s, Status: &admin.Status{Workload: &admin.Workload{Command: missing}}},
	} {
		var cs Checks
		if p.checkCommand(t.Context(), &cs); cs.Failed() != 1 {
			t.Errorf("%+v", cs)
		}
	}
}
