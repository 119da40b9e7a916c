package instance

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/endpoint"
	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
)

// cacheAddresses returns the address at which the cache listens, and the address that it advertises if that differs.
// own is the source address of the heartbeats. It is used wherever the settings name no single address.
func (n *Node) cacheAddresses(own netip.Addr) (bind, advertise netip.AddrPort, err error) {
	s := &n.settings.Cache
	at, err := cacheHost(n.settings)
	if err != nil {
		return bind, advertise, err
	}

	// If failover.cache.bind names no address, the cache listens at the source address of the heartbeats. If it is a
	// wildcard such as 0.0.0.0, the cache listens at all addresses of the heartbeats' IP version, and advertises their
	// source address to the peers.
	switch {
	case !at.IsValid():
		at = own
		n.cacheAddr.Store(&own)
	case at.IsUnspecified():
		at = netip.IPv6Unspecified()
		if own.Is4() {
			at = netip.IPv4Unspecified()
		}
		advertise = netip.AddrPortFrom(own, 0)
		n.cacheAddr.Store(&own)
	}

	// failover.cache.advertise overrides the advertised address.
	if host := s.Advertise.Host; host != "" {
		found, err := endpoint.Lookup(context.Background(), host, endpoint.Family(own))
		if err == nil && found[0].IsLoopback() && !own.IsLoopback() {
			err = fmt.Errorf("%s is %v here, which no other machine can reach", host, found[0])
		}
		if err != nil {
			return bind, advertise, fmt.Errorf("failover.cache.advertise: %w; %s", err, advertiseRemedy)
		}
		advertise = netip.AddrPortFrom(found[0], s.Advertise.Port)
	}

	return netip.AddrPortFrom(at, cmp.Or(s.Bind.Port(), s.Advertise.Port)), advertise, nil
}

// cacheHost returns the address at which the settings make the cache listen. It is not valid if they name none.
func cacheHost(s *config.Settings) (netip.Addr, error) {
	if s.Cache.Host == "" {
		return s.Cache.Bind.Addr(), nil
	}

	found, err := endpoint.Lookup(context.Background(), s.Cache.Host, "ip")
	if err != nil {
		return netip.Addr{}, fmt.Errorf("cache: host %s: %w; choose another host with failover.cache.bind",
			s.Cache.Host, err)
	}
	return found[0], nil
}

const advertiseRemedy = "write the IP address at which the other instances reach this one"

// cacheBindSetting is the setting for the cache's address. The attribute hostName in ehcache.xml sets it too.
const cacheBindSetting = "failover.cache.bind"

// isRemote reports whether an address is that of another machine.
func isRemote(at netip.AddrPort) bool {
	if !at.IsValid() || at.Addr().IsLoopback() {
		return false
	}
	card, err := mcast.CardOf(at.Addr())
	return card == "" && err == nil
}

// unreachableCache returns the loopback address at which the settings make the cache listen, if they also list a peer
// on another machine. Otherwise the result is not valid. An advertised address may lead to a proxy, and so is trusted.
func unreachableCache(s *config.Settings) netip.Addr {
	at, _ := cacheHost(s) // A start check reports the error.
	if at.IsLoopback() && s.Cache.Advertise.Host == "" && slices.ContainsFunc(endpoint.Peers(s), isRemote) {
		return at
	}
	return netip.Addr{}
}

// loopbackSetBy returns the place of the setting that makes the cache listen on loopback, if a peer runs on another
// machine. Otherwise it returns "".
func (n *Node) loopbackSetBy(v election.View) string {
	runsElsewhere := func(p election.PeerView) bool { return isRemote(p.Addr) }
	if !n.cache.Advertised().Addr().IsLoopback() || !slices.ContainsFunc(v.Peers, runsElsewhere) {
		return ""
	}
	return originOf(n.settings, cacheBindSetting)
}

// listensEverywhere reports whether the cache listens at all addresses of this machine.
func (n *Node) listensEverywhere() bool { return n.cache.Addr().Addr().IsUnspecified() }

// relocateCache makes the cache reachable at a new address of this machine.
func (n *Node) relocateCache(to netip.Addr) error {
	if !n.listensEverywhere() {
		return n.cache.Move(to)
	}
	if n.settings.Cache.Advertise.Host == "" {
		n.cache.Advertise(netip.AddrPortFrom(to, 0))
	}
	return nil
}
