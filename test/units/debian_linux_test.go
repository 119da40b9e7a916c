package units

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// The tests of this file take many minutes, so they run with -full only.

// moved are the faults that each unit of this file goes through.
var moved = []string{"switchover", "instance killed", "instance frozen", "cut off", "shut down"}

// pair is a cluster of two candidates and a witness, with a way to see where its service is active.
type pair struct {
	*cluster
	isActive func(m *machine.Machine) bool
}

// newPair boots the machines. The lease is long, because the services keep the processor busy.
func newPair(t *testing.T, settings ...string) *pair {
	settings = append(settings, "failover.quorum=2", "failover.delay=1000", "failover.retries=10",
		"failover.workload.stop.timeout=60s")
	p := &pair{cluster: newCluster(t, 3, settings...)}
	p.Machines[2].Write("/etc/default/interlok-ha", "ARGS=\"--set failover.candidate=false\"\n")
	return p
}

// start prepares the units on both candidates, and starts all instances.
func (p *pair) start(units ...string) {
	p.each(func(m *machine.Machine) {
		if m.Number < 3 {
			p.t.Log(m.Do(append([]string{"interlok-ha", "unit", "setup"}, units...)...))
			m.Write("/etc/default/interlok-ha", "ARGS=\"--unit "+strings.Join(units, ";")+"\"\n")
		}
		m.Do("systemctl", "enable", "--now", "interlok-ha")
	})
}

// check ends the test if the service is active on both candidates.
func (p *pair) check() {
	p.t.Helper()
	if a, b := p.Machines[0], p.Machines[1]; p.isActive(a) && p.isActive(b) && p.isActive(a) {
		p.t.Fatal("the service is active on both machines")
	}
}

// during calls do, and watches both machines until it has returned.
func (p *pair) during(do func()) {
	p.t.Helper()
	done := make(chan struct{})
	go func() { defer close(done); do() }()
	defer func() { <-done }()
	for {
		select {
		case <-done:
			return
		case <-time.After(5 * time.Millisecond):
			p.check()
		}
	}
}

// calm waits until one candidate works, the other could take over, and neither has a problem.
func (p *pair) calm() (master, slave *machine.Machine) {
	p.t.Helper()
	p.during(func() {
		lab.Wait(p.t, "one machine works, and the other is ready", 5*time.Minute, func() bool {
			if master, slave = p.Machines[0], p.Machines[1]; !p.isActive(master) {
				master, slave = slave, master
			}
			if hasProblem(slave, admin.ProblemUnit, "was cut off") { // a job that runs for ever always is
				slave.Do("interlok-ha", "acknowledge")
			}
			s := statusOf(master)
			works := s.Workload != nil && s.Workload.State == "running" && p.isActive(master)
			return works && len(s.Problems) == 0 && waits(slave) && len(statusOf(slave).Problems) == 0 &&
				hasSuccessor(master)
		})
	})
	if p.t.Failed() {
		p.t.FailNow()
	}
	return master, slave
}

// move has each fault happen to the master. waiting is called until the service is on the other machine.
func (p *pair) move(waiting func(fault string, old, next *machine.Machine)) {
	for _, fault := range faults {
		if !slices.Contains(moved, fault.name) {
			continue
		}
		old, next := p.calm()
		var mend func()
		p.during(func() {
			mend = fault.do(old)
			lab.Wait(p.t, fault.name+": the other machine works", 5*time.Minute, func() bool {
				waiting(fault.name, old, next)
				return p.isActive(next)
			})
			if mend != nil {
				mend()
			}
		})
		p.t.Log("moved after: " + fault.name)
	}
	p.calm()
}

// runs reports whether a process with the given name is anywhere on a machine.
func runs(name string) func(m *machine.Machine) bool {
	return func(m *machine.Machine) bool {
		return slices.ContainsFunc(m.Processes(""), func(pid int) bool {
			comm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
			return string(comm) == name+"\n"
		})
	}
}

// TestDebian runs Debian's own units, enabled as their packages leave them.
func TestDebian(t *testing.T) {
	if !lab.Full() {
		return
	}
	for _, tt := range []struct{ unit, process, deb string }{
		{"nginx", "nginx", "nginx-common"},
		{"postgresql", "postgres", "postgresql-common"},
		{"mariadb", "mariadbd", "mariadb-server"},
		{"redis-server", "redis-server", "redis-server"},
		{"haproxy", "haproxy", "haproxy"},
	} {
		t.Run(tt.unit, func(t *testing.T) {
			if _, err := os.Stat("/lib/systemd/system/" + tt.unit + ".service"); err != nil {
				t.Skipf("no %s here (Debian: %[1]s)", tt.deb)
			}
			p := newPair(t)
			p.isActive = runs(tt.process)
			for _, m := range p.Machines[:2] {
				m.Do("sh", "-c", "rm -f /usr/sbin/policy-rc.d; systemctl enable --now "+tt.unit)
			}
			p.start(tt.unit)
			p.move(func(string, *machine.Machine, *machine.Machine) {})
			// This runs the scripts of the package as an upgrade does.
			master, slave := p.calm()
			for _, m := range []*machine.Machine{slave, master} {
				p.during(func() {
					out, err := m.Run("env", "DEBIAN_FRONTEND=noninteractive", "dpkg-reconfigure", tt.deb)
					if err != nil {
						t.Errorf("upgrade on %s: %v %s", m.Name(), err, out)
					}
				})
				p.calm()
			}
		})
	}
}

// TestTimer moves a timer that has Persistent=, and whose job runs for ever.
func TestTimer(t *testing.T) {
	if !lab.Full() {
		return
	}
	p := newPair(t)
	p.isActive = runs("payload")
	p.each(func(m *machine.Machine) {
		m.Write(unitFolder+"job.timer", "[Timer]\nOnCalendar=*:*:*\nAccuracySec=1s\nPersistent=true\n"+
			"[Install]\nWantedBy=timers.target\n")
		m.Write(unitFolder+"job.service", "[Service]\nType=oneshot\nExecStart=/usr/bin/payload 100000\n")
		m.Do("sh", "-c", "cp /bin/sleep /usr/bin/payload; systemctl enable job.timer")
	})
	p.start("job.timer")
	p.move(func(string, *machine.Machine, *machine.Machine) {})
}

// TestDisk moves a file system on a loop device. The fence command always fails, so the test plays the operator.
func TestDisk(t *testing.T) {
	if !lab.Full() {
		return
	}
	p := newPair(t)
	p.isActive = func(m *machine.Machine) bool { return m.Mounted("/srv/data") }
	attachDisk(t, p.Machines...)
	p.each(func(m *machine.Machine) {
		m.Write(unitFolder+"app.service", "[Unit]\nRequiresMountsFor=/srv/data\n[Service]\n"+
			"ExecStart=/bin/sh -c 'exec >>/srv/data/log; hostname; exec sleep 100000'\n"+
			"[Install]\nWantedBy=multi-user.target\n")
		m.Do("systemctl", "enable", "app")
		if out, err := m.Run("interlok-ha", "unit", "setup", "srv-data.mount", "app"); err == nil ||
			!strings.Contains(out, "set failover.fence.command") {
			t.Errorf("a disk was prepared without a fence: %s", out)
		}
		m.Do("sh", "-c", "echo failover.fence.command=/bin/false >>/etc/interlok-ha/bootstrap.properties")
	})
	p.start("srv-data.mount", "app")
	confirmed := map[string]bool{}
	p.move(func(fault string, old, next *machine.Machine) {
		if !old.Mounted("/srv/data") && hasProblem(next, admin.ProblemFence, "fails") {
			next.Do("interlok-ha", "fence", "confirm", old.Name())
			confirmed[fault] = true
		}
	})
	if len(confirmed) != 2 || !confirmed["instance frozen"] || !confirmed["cut off"] {
		t.Errorf("a fence was needed after %v, want only where the master fell silent", confirmed)
	}
	master, slave := p.calm()
	if log := strings.Fields(master.Do("cat", "/srv/data/log")); len(log) < len(moved) {
		t.Errorf("the disk has the lines %v", log)
	}
	if history := master.Do("interlok-ha", "history"); !strings.Contains(history, "fence confirm") {
		t.Errorf("the history lacks the confirmation:\n%s", history)
	}

	// A crash is not reported while the disk is in use, and the restarted instance does not pass for a slave.
	occupy(master, "/srv/data")
	signal(syscall.SIGKILL, ours(master, node)...)
	p.during(func() {
		p.awaitProblem(slave, admin.ProblemFence, "fails")
		lab.Wait(t, "the instance does not start", 2*soon, func() bool {
			return strings.Contains(master.Do("journalctl", "-u", "interlok-ha"), "cannot join the cluster")
		})
	})
	master.Do("systemctl", "stop", "user")
	p.calm()
}

// TestDiskHeldElsewhere has a disk that stays mounted after its unit has stopped.
func TestDiskHeldElsewhere(t *testing.T) {
	if !lab.Full() {
		return
	}
	c := newCluster(t, 1, "failover.delay=1000", "failover.retries=10", "failover.interface=lo", "failover.quorum=1",
		"failover.fence.command=/bin/false", "failover.workload.unit=srv-data.mount")
	m := c.Machines[0]
	attachDisk(t, m)
	m.Do("sh", "-c", "systemctl daemon-reload && systemctl start srv-data.mount")
	if out, err := m.Run("interlok-ha", "unit", "setup", "srv-data.mount"); err == nil {
		t.Fatalf("a disk was prepared while it was mounted: %s", out)
	}
	m.Do("sh", "-c", "umount /srv/data && interlok-ha unit setup srv-data.mount && systemctl start interlok-ha")
	c.awaitWork(m, "running")

	m.Do("sh", "-c", "mount --bind /srv/data /mnt && systemctl stop --no-block interlok-ha")
	c.awaitProblem(m, admin.ProblemUnit, "still mounted at /mnt")

	m.Write("/etc/default/interlok-ha", "ARGS=\"--set failover.candidate=false\"\n")
	signal(syscall.SIGKILL, ours(m, node)...)
	if _, err := m.Run("systemctl", "restart", "interlok-ha"); err == nil {
		t.Error("a witness has started while the disk was mounted")
	}
	m.Do("sh", "-c", "umount /mnt && systemctl restart interlok-ha")
}

// attachDisk gives the machines one loop device, and the unit srv-data.mount for it.
func attachDisk(t *testing.T, machines ...*machine.Machine) {
	image := filepath.Join(t.TempDir(), "disk")
	lab.Do(t, "/", "mkfs.ext4", "-q", image, "16M")
	loop := strings.TrimSpace(lab.Do(t, "/", "losetup", "--find", "--show", image))
	t.Cleanup(func() { _ = exec.Command("losetup", "--detach", loop).Run() }) // takes effect with the last unmount
	number := strings.Fields(lab.Do(t, "/", "stat", "-c", "%Hr %Lr", loop))
	for _, m := range machines {
		// The node is not in /dev, where systemd would wait for udev to announce it.
		m.Do("mknod", "/disk", "b", number[0], number[1])
		m.Write(unitFolder+"srv-data.mount", "[Mount]\nWhat=/disk\nWhere=/srv/data\nType=ext4\n")
	}
}
