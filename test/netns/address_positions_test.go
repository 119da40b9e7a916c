//go:build linux

package netns

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestPositionsFloatingAddress does the same as TestFloatingAddress in the 3.3 design.
func TestPositionsFloatingAddress(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		fault func(c *lab.Cluster, m *lab.Instance, keeper int)
	}{
		{"switchover", func(c *lab.Cluster, m *lab.Instance, _ int) {
			c.Do("switchover", "--no-wait", "--instance", m.Name)
		}},
		{"node killed", func(_ *lab.Cluster, m *lab.Instance, _ int) { m.KillHard() }},
		{"node and keeper frozen", func(_ *lab.Cluster, m *lab.Instance, keeper int) { m.FreezeWith(keeper) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w, c, all := newLine(t, addressSetting)
			seen := w.sight(3)
			m, _ := c.SettledLine(all...)
			lab.Wait(t, "the master has the addresses", soon, func() bool { return seen.only(number(m)) })
			keeper := m.Keeper()
			live := c.Others(m)
			if tt.name == "switchover" {
				live = all
			}
			tt.fault(c, m, keeper)
			next, _ := c.SettledLine(live...)
			lab.Wait(t, "the next master alone has the addresses", soon, func() bool { return seen.only(number(next)) })
			if tt.name == "node and keeper frozen" {
				thaw(m, keeper)
				m.WaitState(admin.StateSlave, soon)
			}
			seen.apart()
		})
	}
}
