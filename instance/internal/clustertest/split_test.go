package clustertest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// The slave of a pair is unplugged, and only retries the runs that it has inherited.
func TestUnpluggedSlaveReturns(t *testing.T) {
	for name, rulesOff := range map[string]rule.Set{"the busy master stays": 0, "the idle master stays": rule.Idle} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 7) // This seed draws a pair with a slow link.
				c.rulesOff = rulesOff

				c.play([]fault{{"splits with an idle slave", func(c *cluster) {
					busy := c.master()
					idle := c.slave()
					var idleEpoch uint64
					time.AfterFunc(14*lease, func() { idleEpoch = c.processOf(idle).manager.Guard().Epoch() })
					c.splitFor(idle, unplugged, 15*lease, lease/2)
					c.settle()

					if stays := c.master() == busy; stays != (rulesOff == 0) {
						t.Errorf("the busy master stays = %v, want %v", stays, !stays)
					}
					epoch := c.processOf(c.master()).manager.Guard().Epoch()
					if rulesOff == 0 && epoch <= idleEpoch {
						t.Errorf("the master has the epoch %d, want more than the other one's %d", epoch, idleEpoch)
					}
				}}})
				c.report()
			})
		})
	}
}
