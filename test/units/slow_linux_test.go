package units

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// stallingRule makes polkit stall for 6 s at the first request to stop the service after its start.
const stallingRule = `var started = false, stalled = false;
polkit.addRule(function(action) {
	started = started || action.lookup("verb") == "start";
	if (started && !stalled && action.lookup("verb") == "stop") {
		stalled = true;
		polkit.spawn(["/bin/sleep", "6"]);
	}
});
`

func TestStopOutlastsAStallOfPolkit(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=web", "failover.workload.stop.timeout=4s")
	m.Write("/etc/polkit-1/rules.d/00-stall.rules", stallingRule)
	m.Do("interlok-ha", "unit", "setup", "web")
	m.Do("systemctl", "try-restart", "polkit")
	m.Do("systemctl", "start", "interlok-ha")
	c.awaitWork(m, "running")
	m.Do("interlok-ha", "drain", "--force")
	m.Do("test", "-e", "/run/web.saved")
	c.obey(m, adviceOf(m, admin.AdviceSystemdSlow), `interlok-ha acknowledge`)
	lab.Wait(t, "the advice ends", soon, func() bool { return adviceOf(m, admin.AdviceSystemdSlow) == "" })
}
