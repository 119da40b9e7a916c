package doctor

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

// These tests show which machines are probed, and what is reported about the others.

var anyLocalPort = netip.MustParseAddrPort("127.0.0.1:0")

func TestAgreedMembersReplaceTheListOfPeers(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Machine)
		want   string
	}{
		"agreed voters": {func(*Machine) {}, "192.0.2.2"},
		"no id":         {func(p *Machine) { p.Settings.ClusterID = "" }, "listed"},
		"no instance":   {func(p *Machine) { p.Status = nil }, "listed"},
		"no quorum":     {func(p *Machine) { p.Status.Votes = nil }, "listed"},
		"no agreement":  {func(p *Machine) { p.Status.Votes.Agreed = false }, "listed"},
		"no members":    {func(p *Machine) { p.Members = nil }, "listed"},
	} {
		p := runningMachine(t)
		p.Settings.ClusterID = "0a"
		p.Settings.Network.Peers = []config.Peer{{Host: "listed"}}
		p.Status.Votes = &admin.Votes{Agreed: true}
		p.Members = []admin.Member{
			{Name: "a", Address: "192.0.2.1:2710"}, {Name: "b", Address: "192.0.2.2:2710"}, {Name: "c"},
		}

		c.change(&p)
		if got := p.peers(); len(got) != 1 || got[0].Host != c.want {
			t.Errorf("peers with %s = %v, want only %s", name, got, c.want)
		}
	}
}

func TestHeardPeersAreListedIfNoneCanBeProbed(t *testing.T) {
	p := runningMachine(t)
	p.Settings.Election.Delay = 20 * time.Millisecond // The check listens to the group for two heartbeats.
	wantChecks(t, p.checkPeers(t.Context()), "no other instance is known")
	wantChecks(t, Machine{Settings: p.Settings}.checkPeers(t.Context()), "no other instance is known")

	p = listing(t)
	p.Settings.Design = config.Design33
	p.Status.Peers = []admin.Peer{{Name: "b"}, {Name: "c", State: "silent"}}
	wantChecks(t, p.checkPeers(t.Context()), "ok b: its heartbeats arrive")
}

// listing returns a running machine whose settings list itself, and a peer on loopback for each name.
func listing(t *testing.T, names ...string) Machine {
	p := runningMachine(t)
	network := &p.Settings.Network
	for _, name := range append([]string{"a"}, names...) {
		at := answerAt(t, anyLocalPort, probe.Report{Name: name, Own: anyLocalPort.Addr()})
		network.Peers = append(network.Peers, config.Peer{Host: at.Addr().String(), Port: at.Port()})
	}
	network.Port = network.Peers[0].Port
	return p
}

// faultsOfPeers returns the checks of the peers that are not good.
func faultsOfPeers(t *testing.T, p Machine) Checks {
	return slices.DeleteFunc(p.checkPeers(t.Context()), func(c Check) bool { return c.Result == OK })
}

func TestPeerWithThisMachinesNameFails(t *testing.T) {
	p := listing(t, "b", "a")
	want := fmt.Sprintf("failed 127.0.0.1:%d: it has the name a, like this machine", p.Settings.Network.Peers[2].Port)
	wantChecks(t, faultsOfPeers(t, p), want)
}

func TestAdvertisedAddressIsNoPeer(t *testing.T) {
	for _, advertised := range []string{"localhost", "127.0.0.1"} {
		p := listing(t, "a")
		p.Settings.Network.Peers[1].Host = "localhost"
		p.Settings.Cache.Advertise.Host = advertised
		wantChecks(t, p.checkPeers(t.Context()))
	}
}

func TestNameWithoutAnAddressFails(t *testing.T) {
	p := runningMachine(t)
	p.Settings.Network.Peers = []config.Peer{{Host: "::1"}} // The cluster uses IPv4, and no name server is needed.
	wantChecks(t, p.checkPeers(t.Context()), "correct failover.peers")
}

func TestUnlistedInstanceIsAMemberOrWasRemoved(t *testing.T) {
	p := listing(t, "b")
	p.Status.Peers = []admin.Peer{{Name: "b"}, {Name: "c"}}
	wantChecks(t, faultsOfPeers(t, p), "warning c: its heartbeats arrive")

	p.Members = []admin.Member{{Name: "c"}}
	wantChecks(t, faultsOfPeers(t, p), "warning c: its heartbeats arrive")

	p.Members = []admin.Member{{Name: "b"}}
	wantChecks(t, faultsOfPeers(t, p), "but is no member")
}

func TestPortsMustBeFreeOnlyWithoutAnInstance(t *testing.T) {
	p := listing(t, "b")
	p.Status = nil
	wantChecks(t, faultsOfPeers(t, p), fmt.Sprintf("cannot find, has UDP %d;", p.Settings.Network.Port))

	p.StatusError = errors.New("timeout")
	wantChecks(t, faultsOfPeers(t, p))
}

// cacheOnLoopback returns the address of a UDP and a TCP socket that stand for a cache.
func cacheOnLoopback(t *testing.T) netip.AddrPort {
	for {
		at := answerAt(t, anyLocalPort, probe.Report{})
		if socket, err := net.Listen("tcp", at.String()); err == nil { // Otherwise that number is taken for TCP.
			t.Cleanup(func() { _ = socket.Close() })
			return at
		}
	}
}

func TestCacheIsProbedAtTheReportedPort(t *testing.T) {
	cache := cacheOnLoopback(t)
	v := &peerProbe{at: answerAt(t, anyLocalPort, probe.Report{Cache: cache})}

	listing(t).examinePeer(t.Context(), v)
	if v.cachePort != cache.Port() || v.ports.CacheUDP != probe.Answered {
		t.Errorf("probe = %+v, want an answer from %v", v, cache)
	}
}

func TestPeerProbesThisCacheUnlessItHasItsOwnNetwork(t *testing.T) {
	port := cacheOnLoopback(t).Port()
	for bound, want := range map[string]bool{"": true, "0.0.0.0": true, "127.0.0.1": true, "127.0.0.2": false} {
		p := listing(t)
		address, _ := netip.ParseAddr(bound) // The empty text stands for no address.
		p.Settings.Cache.Bind = netip.AddrPortFrom(address, port)

		v := &peerProbe{at: answerAt(t, anyLocalPort, probe.Report{})}
		p.probeAt(t.Context(), v)
		if v.report == nil || (v.report.Back.CacheUDP == probe.Answered) != want {
			t.Errorf("report for a cache at %q = %+v, want an answer of that cache: %t", bound, v.report, want)
		}
	}
}

func TestOnlyAnEarlyReleaseExcusesSilence(t *testing.T) {
	at := netip.MustParseAddrPort("192.0.2.2:2710")
	for name, change := range map[string]func(*Machine, *probe.Ports){
		"a library":             func(p *Machine, _ *probe.Ports) { p.Status.Instance.Version = "" },
		"a silent peer":         func(p *Machine, _ *probe.Ports) { p.Status.Peers[0].State = "silent" },
		"another peer":          func(p *Machine, _ *probe.Ports) { p.Status.Peers[0].Address = "192.0.2.3:2710" },
		"the election answers":  func(_ *Machine, ports *probe.Ports) { ports.Heartbeat = probe.Answered },
		"the cache answers":     func(_ *Machine, ports *probe.Ports) { ports.CacheUDP = probe.Answered },
		"TCP is silent as well": func(_ *Machine, ports *probe.Ports) { ports.CacheTCP = probe.Silent },
	} {
		t.Run(name, func(t *testing.T) {
			p := runningMachine(t)
			p.Status.Peers = []admin.Peer{{Address: at.String(), Version: "0.1.0"}}
			ports := probe.Ports{Heartbeat: probe.Silent, CacheUDP: probe.Silent, CacheTCP: probe.Answered}
			change(&p, &ports)

			var cs Checks
			p.checkProbe(&cs, &peerProbe{host: "b", at: at, ports: ports})
			wantChecks(t, cs, "failed b: no answer")
		})
	}
}

func TestProbesBeforeTheFirstStart(t *testing.T) {
	answers := probe.Ports{Heartbeat: probe.Answered}
	behindNAT := &probe.Report{Chosen: true, Own: anyLocalPort.Addr(), Back: probe.Ports{Heartbeat: probe.Refused}}
	for v, want := range map[*peerProbe][]string{
		{ports: probe.Ports{Heartbeat: probe.Refused, CacheTCP: probe.Answered}}: {"nothing listens"},

		{ports: answers, err: probe.ErrNotListed}:    {"it answers", "does not list this machine"},
		{ports: answers, err: errors.New("timeout")}: {"it answers", "it sends no report: timeout"},
		{ports: answers, report: behindNAT}:          {"it answers", "it reaches this machine", "has the same lease"},
	} {
		p := runningMachine(t)
		p.Status = nil

		var cs Checks
		p.checkProbe(&cs, v)
		wantChecks(t, cs, want...)
	}
}

func TestPeerWithAnotherKeyIsNotCalledUnlisted(t *testing.T) {
	p := listing(t, "b")
	p.Status.Peers = []admin.Peer{{Name: "b"}}
	p.Settings.Keys = []config.Secret{{1}}
	wantChecks(t, faultsOfPeers(t, p), "it has another key")
}

func TestPeerThatHasChosenItsAddressIsProbedAsListed(t *testing.T) {
	report := probe.Report{Name: "b", Own: netip.MustParseAddr("127.0.0.2"), Chosen: true}
	at := answerAt(t, anyLocalPort, report)
	answerAt(t, netip.AddrPortFrom(report.Own, at.Port()), report)

	v := &peerProbe{at: at}
	listing(t).examinePeer(t.Context(), v)
	if v.at != at {
		t.Errorf("probed address = %v, want %v", v.at, at)
	}
}

func TestChosenAddressOfACacheIsProbed(t *testing.T) {
	report := probe.Report{Cache: cacheOnLoopback(t), Chosen: true}
	v := &peerProbe{at: answerAt(t, netip.MustParseAddrPort("127.0.0.2:0"), report)}

	listing(t).examinePeer(t.Context(), v)
	if v.ports.CacheUDP != probe.Answered {
		t.Errorf("probe = %+v, want an answer from %v", v, report.Cache)
	}
}

// closedPort returns the address of a UDP socket that was bound at the given address, and is closed again.
func closedPort(t *testing.T, at netip.AddrPort) netip.AddrPort {
	socket, err := net.ListenPacket("udp", at.String())
	if err != nil {
		t.Skip("this needs a second loopback address:", err)
	}
	defer socket.Close()
	return netip.MustParseAddrPort(socket.LocalAddr().String())
}

func TestFirstAnswerCountsIfThePeersOtherAddressIsClosed(t *testing.T) {
	report := probe.Report{Name: "b", Own: netip.MustParseAddr("127.0.0.2")}
	at := answerAt(t, anyLocalPort, report)
	closedPort(t, netip.AddrPortFrom(report.Own, at.Port()))

	v := &peerProbe{at: at}
	listing(t).examinePeer(t.Context(), v)
	if v.at != at || v.report == nil {
		t.Errorf("probe = %+v, want a report from %v", v, at)
	}
}

func TestCacheOfAMutePeerIsProbedAtThisMachinesPort(t *testing.T) {
	p := listing(t)
	p.Settings.Cache.Bind = cacheOnLoopback(t)
	v := &peerProbe{at: closedPort(t, anyLocalPort)}
	p.Settings.Network.Port = v.at.Port()

	p.probeAt(t.Context(), v)
	if v.ports.CacheUDP != probe.Answered || v.err != nil {
		t.Errorf("probe = %+v, want an answer of the cache, and no request for a report", v)
	}
}
