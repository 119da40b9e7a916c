package doctor

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/interlok-ha/interlok-ha/instance"
)

// checkReleases fails for each peer beside which an instance of this program would refuse to start.
func (p Machine) checkReleases(ctx context.Context, cs *Checks, visits []*peerProbe) {
	var caches []netip.AddrPort
	for _, v := range visits {
		if v.report != nil {
			caches = append(caches, v.cacheAddr())
		}
	}

	refused := instance.CheckReleases(ctx, p.Settings, caches)
	for _, name := range slices.Sorted(maps.Keys(refused)) {
		cs.add(Failed, name, "until then, do not restart the instance here, because it would not start", "%v",
			refused[name])
	}
}
