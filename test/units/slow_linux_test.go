package units

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// stallingRule makes polkit stall once, for 6 s.
const stallingRule = `var stalled = false;
polkit.addRule(function(action) {
	if (!stalled && action.id == "org.freedesktop.systemd1.manage-units") {
		stalled = true;
		polkit.spawn(["/bin/sleep", "6"]);
	}
});
`

func TestStallOfPolkitIsReported(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=web")
	m.Write("/etc/polkit-1/rules.d/00-stall.rules", stallingRule)
	m.Do("interlok-ha", "unit", "setup", "web")
	m.Do("systemctl", "try-restart", "polkit")
	m.Do("systemctl", "start", "interlok-ha")
	c.awaitWork(m, "running")
	c.obey(m, adviceOf(m, admin.AdviceSystemdSlow), `interlok-ha acknowledge`)
	lab.Wait(t, "the advice ends", soon, func() bool { return adviceOf(m, admin.AdviceSystemdSlow) == "" })
}
