package units

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// compose is the project of docs/services.md, without a network.
const compose = `version: "3"
services:
  orders:
    image: payload
    command: /bin/payload 100000
    cgroup_parent: orders.slice
    network_mode: none
    restart: always
    stop_grace_period: 1s
`

// dropIn is that of docs/services.md.
const dropIn = `[Service]
User=root
ProtectControlGroups=no
ExecStopPost=-/bin/sh -c 'cd /sys/fs/cgroup/orders.slice && echo 0 >cgroup.max.descendants && echo 1 >cgroup.kill'
`

// atBoot is the file for tmpfiles.d of docs/services.md.
const atBoot = `d! /sys/fs/cgroup/orders.slice
w! /sys/fs/cgroup/orders.slice/cgroup.max.descendants - - - - 0
`

// TestCompose: the containers of a Compose project that Docker always restarts are ended with
// the instance, and Docker cannot start them again.
func TestCompose(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"dockerd", "docker-compose"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("no %s here (Debian: docker.io, docker-compose)", tool)
		}
	}
	c := newCluster(t, 3, "failover.quorum=2")
	c.each(func(m *machine.Machine) {
		if m.Number == 3 {
			m.Write("/etc/default/interlok-ha", "ARGS=\"--set failover.candidate=false\"\n")
			m.Do("systemctl", "enable", "--now", "interlok-ha")
			return
		}
		m.Write("/etc/docker/daemon.json", `{"bridge": "none", "iptables": false, "ip-forward": false, "storage-driver": "vfs"}`)
		m.Write("/srv/orders/docker-compose.yml", compose)
		m.Do("sh", "-c", `systemctl daemon-reload; systemctl start docker && mkdir -p /tmp/image/bin && cp /bin/sleep /tmp/image/bin/payload && cp -L --parents $(ldd /bin/sleep | grep -o '/[^ ]*') /tmp/image && tar -C /tmp/image -c . | docker import - payload`)
		m.Write("/etc/systemd/system/interlok-ha.service.d/docker.conf", dropIn)
		m.Write("/etc/tmpfiles.d/orders.conf", atBoot)
		m.Do("chown", "root", "/etc/interlok-ha/key")
		m.Write("/etc/default/interlok-ha", `ARGS="--set failover.workload.cgroup=orders.slice -- docker-compose -f /srv/orders/docker-compose.yml up"`+"\n")
		m.Do("systemctl", "daemon-reload")
		m.Do("systemctl", "enable", "--now", "docker", "interlok-ha")
	})
	for _, fault := range faults {
		if !lab.Full() && !strings.Contains("switchover, instance killed, all of the instance killed, power failed", fault.name) {
			continue
		}
		t.Run(fault.name, func(t *testing.T) {
			c := &cluster{c.Network, t, "orders.slice"}
			for range *rounds {
				master, slave := c.settled()
				began, mend := time.Now(), make(chan func(), 1)
				go func() { mend <- fault.do(master) }()
				c.watch(master, slave, began)
				lab.Never(t, "Docker starts it again on the old machine", 3*time.Second, func() bool { return len(c.payloads(master)) > 0 })
				if mend := <-mend; mend != nil {
					mend()
				}
			}
		})
	}
	t.Run("Docker starts before the instance", func(t *testing.T) {
		c := &cluster{c.Network, t, "orders.slice"}
		master, slave := c.settled()
		master.Do("systemctl", "disable", "interlok-ha")
		master.PowerOff()
		c.watch(master, slave, time.Now())
		master.Boot()
		lab.Never(t, "Docker starts it at boot", time.Second, func() bool { return len(c.payloads(master)) > 0 })
		master.Do("systemctl", "start", "interlok-ha")
		c.settled()
		slave.Do("interlok-ha", "switchover", "--no-wait")
		c.watch(slave, master, time.Now())
	})
}
