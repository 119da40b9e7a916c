package diagnose

import (
	"net/netip"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// adviceCacheLoopback is the code of the advice about a cache that only its own machine can reach.
const adviceCacheLoopback = "cache-loopback"

// adviseLoopback reports that this instance's cache listens on loopback, although a peer runs on another machine.
func adviseLoopback(f *Facts, l *findings) {
	l.report(f.LoopbackSetBy != "", adviceCacheLoopback, "",
		"The cache of %q listens at %v, which no other machine can reach.", f.here(), f.View.Cache).
		With(f.leaveLoopback)
}

// leaveLoopback is the remedy for this instance's cache on loopback.
func (f *Facts) leaveLoopback(d *finding.Draft) {
	d.Remedy("Remove the loopback address from %s, and restart the instance. Then test the connection.",
		f.LoopbackSetBy).
		With(f.runDoctor)
}

// listensOnLoopback reports whether a peer announces a cache that only its own machine can reach, which may be another.
func listensOnLoopback(p election.PeerView) bool {
	return p.Cache.Addr().IsLoopback() && !p.Addr.Addr().IsLoopback()
}

// admitCacheOf returns the first remedy for the cache of a peer that cannot be reached at addr.
func admitCacheOf(p election.PeerView, addr netip.AddrPort) finding.Part {
	return func(d *finding.Draft) {
		if !listensOnLoopback(p) {
			d.Remedy("Let the firewall of %s admit port %d for TCP and UDP.", p.Name, addr.Port())
			return
		}

		d.Remedy("The cache of %s listens at %v, which no other machine can reach. Find the line that sets that.",
			p.Name, p.Cache).
			Run(p.Name, shell.Interlok("status"))
	}
}
