package watch

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/host/volume"
)

func TestMemoryIsFull(t *testing.T) {
	for info, want := range map[string]bool{
		"": false,
		"MemTotal: 1000 kB\nMemAvailable: 15 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n":      true,
		"MemTotal: 1000 kB\nMemAvailable: 15 kB\nSwapTotal: 1000 kB\nSwapFree: 500 kB\n": false,
	} {
		if got := isMemoryFull([]byte(info)); got != want {
			t.Errorf("isMemoryFull(%q) = %v, want %v", info, got, want)
		}
	}
}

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
