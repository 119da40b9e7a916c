package units

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const soon = 30 * time.Second

var rounds = flag.Int("rounds", 1, "how often each fault happens to each kind of unit")

func TestMain(m *testing.M) {
	lab.PollSlowly()
	os.Exit(lab.Main(m, system.Wanted(), lab.SweepNamespaces))
}

// cluster is machines with the product installed.
type cluster struct {
	*machine.Network
	t     testing.TB
	slice string // of the service
}

// newCluster installs the program as the package does. No instance is enabled yet.
func newCluster(t testing.TB, n int, settings ...string) *cluster {
	t.Helper()
	system.Test(t)
	c := &cluster{machine.New(t, n), t, "interlok_ha.slice"}
	t.Cleanup(func() { // before the machines go
		for _, m := range c.Machines {
			if out, _ := m.Run("journalctl", "-b", "-n", "60", "-o", "short-precise", "--no-hostname"); t.Failed() {
				t.Logf("%s:\n%s", m.Name(), out)
			}
		}
	})
	program, err := os.ReadFile(lab.Binary())
	if err != nil {
		t.Fatal(err)
	}
	// The line of packaging/build.sh that makes the package's unit.
	unit := lab.Do(t, "../..", "sed", "-e", "/^AssertFileIsExecutable=/d", "-e", "s#^User=.*#User=interlok-ha#", "-e",
		`s#/usr/local\(/bin/interlok-ha config show .*\)#/usr\1 $ARGS#`, "-e",
		"s#^ExecStart=.*#EnvironmentFile=-/etc/default/interlok-ha\\nExecStart=/usr/bin/interlok-ha run /etc/interlok-ha/bootstrap.properties $ARGS#", "docs/interlok-ha.service")
	for _, m := range c.Machines {
		m.Write("/usr/bin/interlok-ha", string(program))
		m.Write("/usr/lib/systemd/system/interlok-ha.service", unit)
		m.Write("/etc/interlok-ha/bootstrap.properties", strings.Join(append([]string{"failover.cluster=orders", "failover.key.file=key", "failover.delay=500"}, settings...), "\n")+"\n")
		m.Write("/etc/interlok-ha/key", "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n")
	}
	c.each(func(m *machine.Machine) {
		m.Boot()
		m.Do("sh", "-c", "chmod 755 /usr/bin/interlok-ha; id interlok-ha 2>/dev/null || useradd --system --user-group --no-create-home interlok-ha; chown interlok-ha /etc/interlok-ha/key; chmod 600 /etc/interlok-ha/key")
	})
	return c
}

// each does something on all machines at once.
func (c *cluster) each(do func(m *machine.Machine)) {
	done := make(chan bool)
	for _, m := range c.Machines {
		go func() {
			defer func() { done <- true }()
			do(m)
		}()
	}
	for range c.Machines {
		<-done
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// payloads are the processes of the service on a machine.
func (c *cluster) payloads(m *machine.Machine) (pids []int) {
	for _, pid := range m.Processes(c.slice) {
		if comm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)); string(comm) == "payload\n" {
			pids = append(pids, pid)
		}
	}
	return pids
}

// ours are the processes of the instance: itself, or its keepers.
func ours(m *machine.Machine, name string) (pids []int) {
	for _, pid := range m.Processes("system.slice/interlok-ha.service") {
		comm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if string(comm) == name+"\n" && (name != "interlok-ha" || strings.Contains(string(line), "\x00run\x00/etc")) {
			pids = append(pids, pid)
		}
	}
	return pids
}

const (
	node   = "interlok-ha"
	keeper = "interlok-keeper"
)

func signal(sig syscall.Signal, pids ...int) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, sig)
	}
}

// waits reports whether the instance of a machine is a slave.
func waits(m *machine.Machine) bool {
	out, err := m.Run("interlok-ha", "status", "-o", "json")
	return err == nil && strings.Contains(out, `"state": "slave"`)
}

// hasSuccessor reports whether the instance of a machine knows a slave that could take over at once. On a busy
// machine a slave may be unready for a moment, and a switchover is then refused.
func hasSuccessor(m *machine.Machine) bool {
	var s admin.Status
	out, err := m.Run("interlok-ha", "status", "-o", "json")
	return err == nil && json.Unmarshal([]byte(out), &s) == nil && slices.ContainsFunc(s.Peers, func(p admin.Peer) bool {
		return p.State == admin.StateSlave && p.Unready == ""
	})
}

// settled waits until the service runs on one of the first two machines only, and the other
// one could take over.
func (c *cluster) settled() (master, slave *machine.Machine) {
	c.t.Helper()
	a, b := c.Machines[0], c.Machines[1]
	lab.Wait(c.t, "the service runs on one machine, and the other one is ready", time.Minute, func() bool {
		master, slave = a, b
		if len(c.payloads(a)) == 0 {
			master, slave = b, a
		}
		if len(c.payloads(master)) == 0 || len(c.payloads(slave)) > 0 || len(ours(slave, keeper)) != 1 || len(ours(master, keeper)) != 1 {
			return false
		}
		return waits(slave) && hasSuccessor(master)
	})
	return master, slave
}

// watch looks at the service until it runs on the next machine only, and reports for how long it was
// nowhere. That it ever ran on both is an error.
func (c *cluster) watch(old, next *machine.Machine, began time.Time) {
	c.t.Helper()
	var gone, back time.Duration
	for back == 0 || gone == 0 {
		before, there := len(c.payloads(old)) > 0, len(c.payloads(next)) > 0
		if before && there && len(c.payloads(old)) > 0 { // still: it did not end between two looks
			c.t.Fatalf("after %v the service runs on both machines", time.Since(began))
		}
		if !before && gone == 0 {
			gone = time.Since(began)
		}
		if there && back == 0 {
			back = time.Since(began)
		}
		if time.Since(began) > 4*soon {
			c.t.Fatalf("after %v: on the old machine %v, on the next one %v", 4*soon, before, there)
		}
		time.Sleep(time.Millisecond)
	}
	c.t.Logf("gone after %v, on the next machine after %v", gone, back)
}

// faults happen to a master. What they return is how to mend it.
var faults = []struct {
	name string
	do   func(m *machine.Machine) (mend func())
}{
	{"switchover", func(m *machine.Machine) func() {
		// The status says why a switchover was refused.
		m.Do("sh", "-c", "interlok-ha switchover --no-wait || { interlok-ha status; false; }")
		return nil
	}},
	{"instance killed", func(m *machine.Machine) func() { signal(syscall.SIGKILL, ours(m, node)...); return nil }},
	{"instance and keeper killed", func(m *machine.Machine) func() {
		signal(syscall.SIGKILL, append(ours(m, node), ours(m, keeper)...)...)
		return nil
	}},
	{"all of the instance killed", func(m *machine.Machine) func() {
		signal(syscall.SIGKILL, m.Processes("system.slice/interlok-ha.service")...)
		return nil
	}},
	{"instance frozen", func(m *machine.Machine) func() {
		pids := ours(m, node)
		signal(syscall.SIGSTOP, pids...)
		return func() { signal(syscall.SIGCONT, pids...) }
	}},
	{"cut off", func(m *machine.Machine) func() { m.Plug(false); return func() { m.Plug(true) } }},
	{"instance stopped", func(m *machine.Machine) func() {
		m.Do("systemctl", "stop", "interlok-ha")
		return func() { m.Do("systemctl", "start", "interlok-ha") }
	}},
	{"power failed", func(m *machine.Machine) func() { m.PowerOff(); return m.Boot }},
	{"shut down", func(m *machine.Machine) func() {
		_, _ = m.Run("systemctl", "poweroff")
		return func() { m.PowerOff(); m.Boot() }
	}},
}

// kinds are units whose processes are called payload.
var kinds = []struct{ name, unit string }{
	{"simple", "ExecStart=/usr/bin/payload 100000"},
	{"forking", "Type=forking\nExecStart=/bin/sh -c '/usr/bin/payload 100000 & /usr/bin/payload 100001 & exit 0'"},
	{"notify", "Type=notify\nNotifyAccess=all\nExecStartPre=/bin/sleep 0.1\nExecStart=/bin/sh -c 'systemd-notify --ready; exec /usr/bin/payload 100000'"},
	{"delegate", "Delegate=yes\nExecStart=/bin/sh -c 'c=/sys/fs/cgroup/$$(sed -n s/^0::.//p /proc/self/cgroup); mkdir -p $$c/a/b; echo $$$$ >$$c/a/b/cgroup.procs; exec /usr/bin/payload 100000'"},
	{"slow stop", "ExecStart=/usr/bin/payload 100000\nExecStop=/bin/sleep 3"},
}

// TestSetup: unit setup changes nothing the second time, prepares all that a target and a socket
// start, and unit remove takes all of it back.
func TestSetup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	m := c.Machines[0]
	m.Write("/etc/systemd/system/app.target", "[Unit]\nWants=one.service two.socket\n")
	m.Write("/etc/systemd/system/one.service", "[Service]\nExecStart=/bin/sleep 1000\nUser=daemon\n")
	m.Write("/etc/systemd/system/two.service", "[Service]\nExecStart=/bin/sleep 1000\n")
	m.Write("/etc/systemd/system/two.socket", "[Socket]\nListenStream=/run/two.sock\n")
	files := func() string {
		return m.Do("sh", "-c", "find /etc/systemd /etc/polkit-1 | sort | xargs ls -ld --time-style=full-iso")
	}
	m.Do("systemctl", "daemon-reload")
	run := []string{
		"interlok-ha", "run", "--cluster", "trial", "--unit", "app.target",
		"--set", "failover.interface=lo", "--set", "failover.state.dir=/tmp/s",
	}
	if out, err := m.Run(run...); err == nil || !strings.Contains(out, "interlok-ha unit setup app.target") {
		t.Errorf("it runs, though nothing was set up: %v %s", err, out)
	}
	before := m.Do("find", "/etc/systemd", "/etc/polkit-1")
	out := m.Do("interlok-ha", "unit", "setup", "app.target")
	if !strings.Contains(out, "is fully watched") {
		t.Errorf("setup does not warn of the parts that are not named:\n%s", out)
	}
	for _, unit := range []string{"app.target", "one.service", "two.socket", "two.service"} {
		if !strings.Contains(out, "/"+unit+".d/interlok-ha.conf\n") {
			t.Errorf("%s is not prepared: %s", unit, out)
		}
	}
	once := files()
	if out := m.Do("interlok-ha", "unit", "setup", "app.target"); !strings.Contains(out, "nothing to change") || files() != once {
		t.Errorf("the second time it changes something: %s", out)
	}
	m.Do("systemctl", "start", "app.target", "one.service", "two.service")
	if out, _ := m.Run("systemctl", "is-active", "one", "two"); out != "inactive\ninactive" {
		t.Errorf("started without leave: %s", out)
	}
	out, err := m.Run("interlok-ha", "unit", "remove", "one")
	if err == nil || !strings.Contains(out, "remove app.target") {
		t.Errorf("a unit that stays prepared counts as removed: %s", out)
	}
	m.Do("interlok-ha", "unit", "remove", "app.target")
	if after := m.Do("find", "/etc/systemd", "/etc/polkit-1"); after != before {
		t.Errorf("left behind:\n%s\nthere was:\n%s", after, before)
	}
	if out, err := m.Run("interlok-ha", "unit", "setup", "none.service"); err == nil || !strings.Contains(out, "no unit none.service") {
		t.Errorf("prepared a unit that is not there: %s", out)
	}
}

// TestOddUnits runs, on one machine, a unit that is named by an alias and stays active when its processes are
// killed, as those made from init scripts do. Before that it tries what would take the machine down.
func TestOddUnits(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	m := c.Machines[0]
	m.Write("/etc/systemd/system/app.service", "[Service]\nType=forking\nGuessMainPID=no\nRemainAfterExit=yes\nExecStart=/bin/sh -c '/usr/bin/payload 100000 &'\n")
	m.Write("/etc/systemd/system/containers.service", "[Service]\nExecStart=/usr/bin/docker run orders\n")
	m.Write("/etc/default/interlok-ha", "ARGS=\"--unit alias\"\n")
	m.Do("sh", "-c", "cp /bin/sleep /usr/bin/payload; ln -s app.service /etc/systemd/system/alias.service; systemctl enable interlok-ha; systemctl daemon-reload")
	for want, command := range map[string]string{
		"the instance itself": "interlok-ha unit setup multi-user.target",
		"this instance runs in": "systemd-run -q --wait --pipe --slice=own.slice timeout 20 interlok-ha run " +
			"--cluster trial --set failover.interface=lo --set failover.workload.cgroup=own.slice -- true",
		"UNIT is empty":   "interlok-ha unit setup ''",
		"NAME is empty":   "interlok-ha fence confirm ''",
		`ha: "a@" is not`: "interlok-ha unit setup a@",
		"on two machines": "interlok-ha unit setup containers; interlok-ha unit remove containers",
	} {
		if out, _ := m.Run("sh", "-c", command); !strings.Contains(out, want) {
			t.Errorf("%s: %s", command, out)
		}
		m.Do("interlok-ha", "unit", "remove", "multi-user.target")
	}
	m.Do("interlok-ha", "unit", "setup", "--instance", "interlok-ha", "alias")
	m.Do("systemctl", "start", "interlok-ha")
	lab.Wait(t, "the service runs", soon, func() bool { return len(c.payloads(m)) == 1 })
	first := c.payloads(m)[0]
	signal(syscall.SIGKILL, ours(m, keeper)...)
	lab.Wait(t, "the service runs anew", soon, func() bool { now := c.payloads(m); return len(now) == 1 && now[0] != first })

	// A unit that is prepared later does not push the first one out, and is not forgotten.
	m.Write(unitFolder+"late.service", "[Service]\nExecStart=/bin/sleep 1000\n")
	if out := m.Do("interlok-ha", "unit", "setup", "late"); !strings.Contains(out, "=alias.service;late.service,") {
		t.Errorf("the advice leaves a unit out: %s", out)
	}
	out, _ := m.Run("interlok-ha", "config", "check", "/etc/interlok-ha/bootstrap.properties",
		"--set", "failover.workload.unit=alias")
	if !strings.Contains(out, "late.service is prepared but not listed") || strings.Contains(out, "app.service") {
		t.Errorf("config check says: %s", out)
	}

	// An edit undoes the preparation. It takes effect without a reload, once systemd has forgotten the unit.
	m.Do("sh", "-c", "systemctl stop interlok-ha; echo 'ARGS=\"--unit late\"' >/etc/default/interlok-ha")
	m.Do("systemctl", "start", "interlok-ha")
	c.awaitWork(m, "running")
	m.Write(unitFolder+"late.service.d/override.conf", "[Service]\nSlice=other.slice\n")
	m.Do("systemctl", "kill", "-s", "KILL", "late")
	lab.Wait(t, "the instance stands aside", soon, func() bool {
		return strings.Contains(fmt.Sprint(statusOf(m).Instance.Unready), "it pauses: late.service is not prepared")
	})

	// A unit that is restarted without its preparation would outlive a crash of the instance.
	m.Do("sh", "-c", "rm "+unitFolder+"late.service.d/override.conf; systemctl daemon-reload")
	m.Do("systemctl", "restart", "interlok-ha")
	c.awaitWork(m, "running")
	m.Do("sh", "-c", "systemctl revert late && systemctl restart late")
	lab.Wait(t, "the unit is stopped", soon, func() bool { return len(m.Processes("system.slice/late.service")) == 0 })

	// Neither a daemon that was started by hand nor a missing polkit goes unnoticed on a slave.
	m.Do("systemctl", "stop", "interlok-ha")
	m.Write(unitFolder+"late.service", "[Service]\nPIDFile=/run/late.pid\nExecStart=/bin/sleep 1000\n")
	m.Do("interlok-ha", "unit", "setup", "late")
	m.Do("systemd-run", "-u", "hand", "sh", "-c", "echo $$$$ >/run/late.pid; exec sleep 1000")
	m.Do("sh", "-c", "systemctl mask --now polkit; systemctl reset-failed; systemctl start interlok-ha")
	c.awaitProblem(m, admin.ProblemUnit, "in the PID file of late.service")
	c.awaitProblem(m, admin.ProblemUnit, "polkit does not let m1 start late.service")
}

// TestUnit has each fault happen to a master that runs a unit which systemd always restarts,
// and which is enabled besides.
func TestUnit(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "failover.quorum=2")
	c.each(func(m *machine.Machine) {
		m.Do("cp", "/bin/sleep", "/usr/bin/payload")
		m.Write("/etc/systemd/system/app.service", "")
		if m.Number == 3 {
			m.Write("/etc/default/interlok-ha", "ARGS=\"--set failover.candidate=false\"\n")
		} else {
			m.Write("/etc/default/interlok-ha", "ARGS=\"--unit app.service\"\n")
		}
	})
	for i, kind := range kinds {
		t.Run(kind.name, func(t *testing.T) {
			c := &cluster{c.Network, t, c.slice}
			c.each(func(m *machine.Machine) {
				m.Do("systemctl", "stop", "interlok-ha")
				m.Write("/etc/systemd/system/app.service", "[Service]\n"+kind.unit+"\nRestart=always\nRestartSec=0\nUser=daemon\n[Install]\nWantedBy=multi-user.target\n")
				m.Do("systemctl", "daemon-reload")
				if m.Number < 3 {
					m.Do("interlok-ha", "unit", "setup", "app.service")
					m.Do("systemctl", "enable", "--now", "app")
				}
				m.Do("systemctl", "enable", "--now", "interlok-ha")
			})
			for _, fault := range faults {
				if i > 0 && !lab.Full() && fault.name != "switchover" && fault.name != "instance killed" {
					continue
				}
				t.Run(fault.name, func(t *testing.T) {
					c := &cluster{c.Network, t, c.slice}
					for range *rounds {
						master, slave := c.settled()
						began, mend := time.Now(), make(chan func(), 1)
						go func() { mend <- fault.do(master) }()
						c.watch(master, slave, began)
						if mend := <-mend; mend != nil {
							mend()
						}
					}
				})
			}
		})
	}
}
