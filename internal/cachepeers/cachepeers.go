// Package cachepeers lets an instance pass to its cache what the election knows of the peers. These calls are not part
// of the API of package cache.
package cachepeers

import "net/netip"

// ID identifies an instance.
type ID = [16]byte

// Peers is a cache's view of the other instances. Its methods do not block.
type Peers interface {
	// Expect reports that an instance has started or returned. Gossip joins it at addr, even if it still lists an
	// earlier process there. Earlier failures to connect no longer count for ClosedPort.
	Expect(id ID, addr netip.AddrPort)
	// FollowRelayed is Cache.Follow for a master that is known only from the reports of peers, and so has no address.
	// The cache pulls that master's log from the peers.
	FollowRelayed(epoch uint64, master ID)
	// ClosedPort returns the address of an instance's cache, and whether connections to it have been failing for a
	// while. If addr is not valid, it uses the address that gossip has.
	ClosedPort(id ID, addr netip.AddrPort) (at netip.AddrPort, closed bool)
}

// Of returns the Peers of a *cache.Cache. Package cache sets it.
var Of func(cache any) Peers
