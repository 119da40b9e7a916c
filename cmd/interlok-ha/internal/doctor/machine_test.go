package doctor

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/host/volume"
)

func TestVolumeStateFollowsTheSettings(t *testing.T) {
	const quorum = "failover.quorum=2 failover.key=none "
	const dir = "failover.state.dir=/data "

	for sets, want := range map[string]volume.State{
		dir:                           {Dir: "/data"},
		dir + "failover.interface=lo": {Dir: "/data", Interface: "lo"},
		dir + quorum:                  {Dir: "/data", MustLast: true},
		dir + quorum + "failover.cache.commit=memory": {Dir: "/data"},
		"failover.cluster=shop failover.name=a":       {Dir: "/var/lib/interlok-ha/shop/a", IsDefault: true},
	} {
		s, err := config.Load(config.Source{Hostname: "box", Root: true, Sets: strings.Fields(sets)})
		if err != nil {
			t.Fatal(err)
		}
		if got := volumeState(s); got != want {
			t.Errorf("the state for %q is %+v, want %+v", sets, got, want)
		}
	}
}
