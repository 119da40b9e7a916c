package diagnose

import (
	"net/netip"
	"testing"
)

func withOwnLoopback(f *Facts) {
	asMaster(f)
	f.View.Cache = netip.MustParseAddrPort("127.0.0.1:41000")
	f.Cache.Followers = nil
	f.LoopbackSetBy = "ehcache.xml:2"
}

func withMasterOnLoopback(f *Facts) {
	master := &f.View.Peers[0]
	master.Addr = netip.MustParseAddrPort("192.0.2.1:2710")
	master.Cache = netip.MustParseAddrPort("127.0.0.1:41000")
	f.Cache.Following.Addr = master.Cache
	f.Cache.Following.Connected = false
}

func TestStatementsOnACacheOnLoopback(t *testing.T) {
	isOnOneMachine := func(f *Facts) {
		f.LoopbackSetBy = ""
		f.View.Peers[0].Addr = netip.MustParseAddrPort("127.0.0.1:2710")
	}
	checkStatements(t, []statement{
		{"listens at 127.0.0.1:41000", when{withOwnLoopback}, unless{isOnOneMachine}},
		{"Remove the loopback address from ehcache.xml:2", when{withOwnLoopback, byPositions}, unless{isOnOneMachine}},
		{"The cache of m listens at 127.0.0.1:41000", when{withMasterOnLoopback}, unless{isOnOneMachine}},
		{"firewall", when{withMasterOnLoopback, isOnOneMachine}, unless{withMasterOnLoopback}},
		{"firewall", when{withOwnLoopback, isOnOneMachine}, unless{withOwnLoopback}},
	})
}
