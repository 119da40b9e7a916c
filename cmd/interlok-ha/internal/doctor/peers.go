package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

// maxSkew is the largest difference between the clocks of two machines that doctor accepts. Leases do not depend on the
// clocks, but the expiry of cache entries and the times in the history do.
const maxSkew = 2 * time.Second

// peerProbe has the results of probing one peer.
type peerProbe struct {
	host      string // the peer as the settings name it
	at        netip.AddrPort
	from      netip.Addr // the address by which the peers know this machine; zero if it is not listed
	cachePort uint16

	ports  probe.Ports
	report *probe.Report // nil if there is none
	err    error         // why there is no report from an instance that answers pings
	skew   time.Duration // by how much the peer's clock is at least ahead, or behind if negative
}

// cacheAddr returns the address of the cache of a peer that has sent a report.
func (v *peerProbe) cacheAddr() netip.AddrPort {
	if v.report.Chosen {
		return v.report.Cache
	}
	return netip.AddrPortFrom(v.at.Addr(), v.report.Cache.Port())
}

// peers returns the machines to probe. These are normally the ones in failover.peers. But in a cluster with an id,
// machines can join and leave without a change of that setting. So once such a cluster has agreed on its voters, the
// members that the instance has stored are probed instead.
func (p Machine) peers() (list []config.Peer) {
	agreed := p.Status != nil && p.Status.Votes != nil && p.Status.Votes.Agreed
	if p.Settings.ClusterID == "" || !agreed || len(p.Members) == 0 {
		return p.Settings.Network.Peers
	}

	for _, m := range p.Members {
		if at, err := netip.ParseAddrPort(m.Address); err == nil && m.Name != p.name() {
			list = append(list, config.Peer{Host: at.Addr().String(), Port: at.Port()})
		}
	}
	return list
}

// checkPeers examines all peers at the same time.
func (p Machine) checkPeers(ctx context.Context) (cs Checks) {
	s := p.Settings
	if s.Design == config.Design33 || len(s.Network.Peers) == 0 {
		p.listStatusPeers(&cs)
		p.checkReleases(ctx, &cs, nil)
		return cs
	}

	listed := setup.ListedAddress(ctx, s)
	var visits []*peerProbe
	var wg sync.WaitGroup
	for _, peer := range p.peers() {
		found, err := setup.Resolve(ctx, s, peer.Host)
		if err != nil {
			cs.add(Failed, peer.Host, "correct failover.peers, the name server or /etc/hosts; "+
				"if the cluster's service is the name server, write addresses", "%v", err)
		}
		for _, a := range found {
			// This machine is not probed, whether it is listed by its own address or by the one that it advertises. If
			// no instance runs here, its ports are checked to be free.
			own := setup.IsOwn(a) && peer.Port == s.Network.Port
			if own && p.Status == nil && p.StatusError == nil {
				p.checkPortsAreFree(&cs, a)
			}
			if advertised := s.Cache.Advertise.Host; own || advertised == peer.Host || advertised == a.String() {
				continue
			}

			v := &peerProbe{host: peer.Host, at: netip.AddrPortFrom(a, peer.Port), from: listed}
			if peer.Port != s.Network.Port {
				v.host = v.at.String()
			}
			visits = append(visits, v)
			wg.Go(func() { p.examinePeer(ctx, v) })
		}
	}
	wg.Wait()

	names := map[string]string{p.name(): "this machine"}
	for _, v := range visits {
		p.checkProbe(&cs, v)
		if v.report == nil {
			continue
		}
		if other, taken := names[v.report.Name]; taken {
			cs.add(Failed, v.host, "give each machine its own host name or failover.name, and list it once",
				"it has the name %s, like %s", v.report.Name, other)
		}
		names[v.report.Name] = v.host
	}

	// If a peer has sent no report, its name is unknown, and it could be mistaken for an instance that is not listed.
	if !slices.ContainsFunc(visits, func(v *peerProbe) bool { return v.report == nil }) {
		p.checkUnlisted(&cs, names)
	}
	p.checkReleases(ctx, &cs, visits)
	return cs
}

// checkUnlisted warns of the instances whose heartbeats arrive, but that are not among the peers that sent a report.
func (p Machine) checkUnlisted(cs *Checks, reported map[string]string) {
	if p.Status == nil {
		return
	}
	for _, peer := range p.Status.Peers {
		_, hasReported := reported[peer.Name]
		if hasReported || peer.State == "silent" {
			continue
		}

		isMember := slices.ContainsFunc(p.Members, func(m admin.Member) bool { return m.Name == peer.Name })
		if len(p.Members) > 0 && !isMember {
			cs.add(Warning, peer.Name, "if it was removed, stop and disable it", "it runs at %s, but is no member",
				peer.Address)
		} else {
			cs.add(Warning, peer.Name, "add it there", "its heartbeats arrive from %s, but it was not checked, "+
				"because failover.peers does not lead to it", peer.Address)
		}
	}
}

// version returns the version of the instance that runs here, or else the version of this program.
func (p Machine) version() string {
	if p.Status == nil {
		return p.Version
	}
	return cmp.Or(p.Status.Instance.Version, p.Version)
}

func (p Machine) name() string {
	if p.Status != nil {
		return p.Status.Instance.Name
	}
	return p.Settings.Name
}

// listStatusPeers lists the peers of the status. It is used if the settings name no peers that could be probed.
func (p Machine) listStatusPeers(cs *Checks) {
	if p.Status == nil || len(p.Status.Peers) == 0 {
		cs.add(Warning, "peers", "where the network has no multicast, as in most clouds, name them in failover.peers",
			"no other instance is known")
		return
	}
	for _, peer := range p.Status.Peers {
		if peer.State != "silent" {
			cs.ok(peer.Name, "its heartbeats arrive from %s", peer.Address)
		}
	}
}

// ownCachePort returns the port at which peers reach this machine's cache, or 0 if it is not fixed.
func (p Machine) ownCachePort() uint16 {
	return cmp.Or(p.Settings.Cache.Advertise.Port, p.Settings.Cache.Bind.Port())
}

// examinePeer probes a peer, and stores the results in v. A peer with several addresses may be known here only by the
// source address of its multicast packets, while its cache listens at another one. So if the peer reports another
// address as its own, it is probed there too. If the same instance answers, those results count.
func (p Machine) examinePeer(ctx context.Context, v *peerProbe) {
	p.probeAt(ctx, v)
	r := v.report
	if r == nil || r.Chosen {
		return
	}

	hasOtherAddress := r.Own.IsValid() && !r.Own.IsLinkLocalUnicast() && r.Own != v.at.Addr()
	if !hasOtherAddress {
		return
	}

	second := peerProbe{
		host: strings.Replace(v.host, v.at.Addr().String(), r.Own.String(), 1),
		at:   netip.AddrPortFrom(r.Own, v.at.Port()),
		from: v.from,
	}
	p.probeAt(ctx, &second)
	if second.report != nil && second.report.Name == r.Name {
		*v = second
	}
}

// probeAt probes the ports at the address v.at, requests a report from the peer, and stores the results in v.
func (p Machine) probeAt(ctx context.Context, v *peerProbe) {
	s := p.Settings

	// The query asks the peer to probe this machine's ports in return.
	q := probe.Query{Port: s.Network.Port}
	if bound := s.Cache.Bind.Addr(); !bound.IsValid() || bound.IsUnspecified() || p.isListed(bound) {
		q.CachePort = p.ownCachePort() // otherwise the cache has a network of its own
	}

	if v.at.Port() == s.Network.Port { // the peer probably has the same file
		v.cachePort = q.CachePort
	}

	guess := netip.AddrPortFrom(v.at.Addr(), v.cachePort)
	v.ports = probe.Reach(ctx, v.from, v.at, guess)
	if v.ports.Heartbeat != probe.Answered {
		return
	}

	var keys probe.Keys
	for _, k := range s.Keys {
		keys = append(keys, k)
	}

	asked := time.Now()
	r, err := probe.Ask(ctx, v.from, v.at, keys, q)
	v.err = err
	if err != nil {
		return
	}
	v.report = &r

	// The peer has read its clock between the request and now. Only the distance from that interval is certainly skew.
	v.skew = max(time.Until(r.Time), 0) + min(r.Time.Sub(asked), 0)

	if cache := v.cacheAddr(); cache != guess {
		v.cachePort = cache.Port()
		v.ports = probe.Reach(ctx, v.from, v.at, cache)
	}
}

func (p Machine) isListed(a netip.Addr) bool {
	return slices.ContainsFunc(p.Settings.Network.Peers, func(peer config.Peer) bool { return peer.Host == a.String() })
}

// portsWith names the ports that have one of the given outcomes.
func portsWith(p probe.Ports, port, cachePort uint16, outcomes ...probe.Outcome) string {
	var names []string
	add := func(o probe.Outcome, protocol string, number uint16) {
		if slices.Contains(outcomes, o) {
			names = append(names, fmt.Sprint(protocol, " ", number))
		}
	}
	add(p.Heartbeat, "UDP", port)
	add(p.CacheUDP, "UDP", cachePort)
	add(p.CacheTCP, "TCP", cachePort)
	return strings.Join(names, ", ")
}

// checkProbe turns the results of probing a peer into checks.
func (p Machine) checkProbe(cs *Checks, v *peerProbe) {
	with := func(outcomes ...probe.Outcome) string {
		return portsWith(v.ports, v.at.Port(), v.cachePort, outcomes...)
	}

	switch {
	case with(probe.Silent) != "":
		cs.add(Failed, v.host, "admit this machine in the firewall there and in the cloud's, and see that it is up",
			"no answer at %s", with(probe.Silent))
	case v.ports.Heartbeat == probe.Refused && v.ports.CacheTCP != probe.Answered && p.Status == nil:
		cs.add(Warning, v.host, "once one runs there, doctor can check the rest",
			"%s can be reached, and no instance listens yet", with(probe.Refused))
	case with(probe.Refused) != "":
		cs.add(Failed, v.host, "start the instance there, with the same ports; a firewall must not reject them",
			"nothing listens at %s", with(probe.Refused))
	default:
		cs.ok(v.host, "it answers at %s", with(probe.Answered))
	}

	switch {
	case errors.Is(v.err, probe.ErrOtherKey):
		cs.add(Failed, v.host, "give all machines the same key: init runs on one of them, and join on the others",
			"it has another key")
	case errors.Is(v.err, probe.ErrNotListed):
		cs.add(Warning, v.host, "add this machine to failover.peers there, and restart that instance",
			"it has the same key, but does not list this machine, and so reports nothing")
	case v.err != nil:
		cs.add(Failed, v.host, "look for lost packets, or too small an MTU", "it sends no report: %v", v.err)
	case v.report != nil:
		p.checkReturnPath(cs, v)
		p.compareWithPeer(cs, v)
	}
}

// checkReturnPath turns the peer's probes of this machine into checks.
func (p Machine) checkReturnPath(cs *Checks, v *peerProbe) {
	with := func(outcomes ...probe.Outcome) string {
		return portsWith(v.report.Back, p.Settings.Network.Port, p.ownCachePort(), outcomes...)
	}

	switch {
	case with(probe.Silent) != "":
		cs.add(Failed, v.host, "admit it in the firewall here and in the cloud's",
			"it gets no answer from this machine at %s", with(probe.Silent))
	case with(probe.Refused) != "" && p.Status != nil:
		cs.add(Failed, v.host, "see that no firewall here rejects it, and that failover.interface leads to it",
			"it is refused by this machine at %s", with(probe.Refused))
	default:
		cs.ok(v.host, "it reaches this machine at %s", with(probe.Answered, probe.Refused))
	}
}

// compareWithPeer reports the settings, versions and clocks that differ between the peer and this machine.
func (p Machine) compareWithPeer(cs *Checks, v *peerProbe) {
	r := v.report
	own := p.Settings.Shared()
	before := len(*cs)
	for _, key := range slices.Sorted(maps.Keys(own)) {
		if there, sent := r.Settings[key]; sent && there != own[key] {
			cs.add(Failed, v.host, "write the same on both, and restart the instance that changes",
				"%s is %q there and %q here", key, there, own[key])
		}
	}

	if r.Version != p.version() && r.Version != "" {
		cs.add(Warning, v.host, "finish the upgrade", "it runs version %s, and this is %s", r.Version, p.version())
	}
	if v.skew.Abs() > maxSkew {
		cs.add(Failed, v.host, "synchronize both by NTP", "its clock differs by %v", v.skew.Abs().Round(time.Second))
	}
	if !r.Chosen && r.Own.WithZone("") != v.at.Addr().WithZone("") {
		cs.add(Warning, v.host, fmt.Sprintf("if that is NAT, write failover.cache.advertise=%v there",
			netip.AddrPortFrom(v.at.Addr(), r.Cache.Port())), "its cache announces another address, %v", r.Cache)
	}

	if len(*cs) == before {
		cs.ok(v.host, "%s %s", r.Name, p.describeEqualSettings(r.Name))
	}
}

// describeEqualSettings returns the text for a peer in which doctor has found no difference from this machine. The text
// claims only what was compared. A probe has room for only a few settings, and the others are known to be equal only if
// the running instances have compared them.
func (p Machine) describeEqualSettings(peer string) string {
	const probed = "accepts this machine's packets, and has the same lease, quorum, version and time"
	if p.Status == nil || p.Status.Comparison == nil || !slices.Contains(p.Status.Comparison.Compared, peer) {
		return probed + "; most other settings were not compared"
	}

	switch c := p.Status.Comparison; {
	case len(slices.Concat(c.Differing, c.Edited, c.Invalid)) > 0:
		return p.Target.Sprintf("%s; for the other settings, see %s", probed, shell.Interlok("status"))
	case len(c.Keys) == 0:
		return "has the same settings, version and time; commands and URLs are not compared without a key"
	}
	return "has the same key, settings, version and time"
}
