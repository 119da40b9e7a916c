package units

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// TestNginx takes Debian's nginx.service, which is enabled and runs on both machines, and a
// floating address. The third machine asks for the page there, before and after each fault.
func TestNginx(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("no nginx here (Debian: nginx-light)")
	}
	const address = "10.231.8.100"
	c := newCluster(t, 3, "failover.quorum=2", "failover.address="+address+"/24@eth0")
	c.each(func(m *machine.Machine) {
		m.Write("/etc/systemd/system/interlok-ha.service.d/address.conf", "[Service]\nCapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW\nAmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW\nRestrictAddressFamilies=AF_PACKET\n")
		m.Do("sed", "-i", "s/^failover.delay=.*/failover.delay=1000/", "/etc/interlok-ha/bootstrap.properties") // an address needs 3 s
		m.Do("systemctl", "daemon-reload")
		if m.Number == 3 {
			m.Write("/etc/default/interlok-ha", "ARGS=\"--set failover.candidate=false\"\n")
		} else {
			m.Write("/var/www/html/index.html", m.Name())
			m.Do("systemctl", "enable", "--now", "nginx")
			m.Do("interlok-ha", "unit", "setup", "nginx.service")
			m.Do("sh", "-c", "echo failover.workload.unit = nginx.service >>/etc/interlok-ha/bootstrap.properties")
		}
		m.Do("systemctl", "enable", "--now", "interlok-ha")
	})
	answers := func() string {
		out, err := c.Machines[2].Run("curl", "-sSm1", "http://"+address+"/")
		if err != nil {
			return ""
		}
		return out
	}
	lab.Wait(t, "a page", time.Minute, func() bool { return answers() != "" })
	roles := func() (master, other *machine.Machine) {
		master, other = c.Machines[0], c.Machines[1]
		if answers() == other.Name() {
			master, other = other, master
		}
		lab.Wait(t, "the other machine is ready", time.Minute, func() bool { return waits(other) })
		return master, other
	}
	c.stopNginxByScript(roles())
	lab.Wait(t, "a page", time.Minute, func() bool { return answers() != "" })
	for _, fault := range faults[:3] {
		master, other := roles()
		fault.do(master)
		lab.Wait(t, fault.name+": the page of the other machine", time.Minute, func() bool { return answers() == other.Name() })
		if out, _ := master.Run("systemctl", "is-active", "nginx"); out == "active" {
			t.Errorf("%s: nginx still runs on the old machine", fault.name)
		}
	}
}

// stopNginxByScript runs the hooks for certbot from the guide on both machines. It then stops nginx without them.
func (c *cluster) stopNginxByScript(master, other *machine.Machine) {
	t := c.t
	guide, err := os.ReadFile("../../docs/services.md")
	hooks := regexp.MustCompile(`(?s)--pre-hook '(.*?)'.*?--post-hook '(.*?)'`).FindStringSubmatch(string(guide))
	if hooks == nil {
		t.Fatalf("the guide has no hooks: %v", err)
	}
	c.awaitWork(master, "running")
	id := statusOf(master).Instance.ID
	for _, m := range []*machine.Machine{other, master} {
		m.Do("sh", "-c", hooks[1])
		if m == master {
			c.awaitProblem(m, admin.ProblemUnit, "nginx.service was stopped")
		}
		m.Do("sh", "-c", hooks[2])
		c.awaitWork(master, "running")
	}
	master.Do("curl", "-fsS", "http://127.0.0.1/")
	if s := statusOf(master); s.Instance.ID != id || adviceOf(master, admin.AdviceUnitStopped) != "" {
		t.Fatalf("the hooks have ended the term: %+v", s)
	}

	master.Do("systemctl", "stop", "nginx")
	c.awaitWork(other, "running")
	for _, m := range []*machine.Machine{other, master} {
		lab.Wait(t, m.Name()+" explains the stop", time.Minute, func() bool {
			return strings.Contains(adviceOf(m, admin.AdviceUnitStopped), "by a script on "+master.Name())
		})
		m.Do("interlok-ha", "acknowledge")
		lab.Wait(t, "the advice ends", soon, func() bool { return adviceOf(m, admin.AdviceUnitStopped) == "" })
	}
}
