//go:build linux

package machine

import (
	"bytes"
	_ "embed" // boot.sh
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
	"golang.org/x/sys/unix"
)

//go:embed boot.sh
var bootScript string

const (
	subnet   = "10.231.8."
	bootTime = time.Minute
	units    = "etc/systemd/system"
)

// Shared is a folder that has the same content on all machines. A bind mount of it stands for a file server.
const Shared = "/srv/shared"

// Network is the switch that joins the machines.
type Network struct {
	t        testing.TB
	base     string // of the names of its namespaces
	cgroups  string // where the machines have theirs
	shared   string // shared is the folder that the machines see as Shared.
	Machines []*Machine
}

// Machine is one host. It is off until Boot.
type Machine struct {
	net    *Network
	Number int    // from 1
	dir    string // of its disk
	leader int    // its systemd, as seen from here; 0: it is off
}

// New makes machines that are off, or skips the test.
func New(t testing.TB, n int) *Network {
	t.Helper()
	if !lab.IsRoot() {
		t.Skip("machines that boot need root")
	}
	for _, tool := range []string{"/lib/systemd/systemd", "dbus-daemon", "/usr/lib/polkit-1/polkitd", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("no %s here (Debian: systemd, dbus, polkitd, iproute2)", tool)
		}
	}
	w := &Network{t: t, base: lab.Namespaces(), cgroups: cgroup2(t)}
	w.run("ip", "netns", "add", w.base)
	t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", w.base).Run() })
	w.onSwitch(system.Bridge("br0"))
	w.shared = t.TempDir()
	for i := 1; i <= n; i++ {
		w.Machines = append(w.Machines, w.machine(i))
	}
	return w
}

// cgroup2 is where the hierarchy of version 2 is mounted.
func cgroup2(t testing.TB) string {
	b, err := os.ReadFile("/proc/mounts")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); f[2] == "cgroup2" {
			return f[1]
		}
	}
	t.Skip("no cgroup2 is mounted here")
	return ""
}

func (w *Network) run(args ...string) {
	w.t.Helper()
	lab.Do(w.t, "/", args[0], args[1:]...)
}

// onSwitch runs a command in the network namespace of the bridge.
func (w *Network) onSwitch(command []string) {
	w.t.Helper()
	w.run(append([]string{"ip", "netns", "exec", w.base}, command...)...)
}

// machine makes the disk and the cable of one.
func (w *Network) machine(i int) *Machine {
	dir, err := os.MkdirTemp("", "ilha-machine") // the test's own folder cannot be entered by other users
	if err != nil {
		w.t.Fatal(err)
	}
	m := &Machine{net: w, Number: i, dir: dir}
	w.t.Cleanup(func() {
		m.PowerOff()
		_ = exec.Command("ip", "netns", "del", m.space()).Run()
		_ = os.RemoveAll(dir)
	})
	for _, d := range []string{"up/" + units, "work", "root"} {
		if err := os.MkdirAll(filepath.Join(dir, d), 0o755); err != nil {
			w.t.Fatal(err)
		}
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		w.t.Fatal(err)
	}
	if err := os.Symlink(w.shared, filepath.Join(dir, "shared")); err != nil {
		w.t.Fatal(err)
	}
	// Nothing that this machine has enabled or stored is there.
	for _, d := range []string{units, "var/lib/interlok-ha", "etc/interlok-ha"} {
		if err := os.MkdirAll(filepath.Join(dir, "up", d), 0o755); err != nil {
			w.t.Fatal(err)
		}
		if err := unix.Setxattr(filepath.Join(dir, "up", d), "trusted.overlay.opaque", []byte("y"), 0); err != nil {
			w.t.Skipf("no overlay on this disk: %v", err)
		}
	}
	m.Write("/etc/hostname", m.Name())
	m.Write("/etc/hosts", "127.0.0.1 localhost\n127.0.1.1 "+m.Name()+"\n")
	m.Write("/etc/machine-id", fmt.Sprintf("%032x\n", 4096+i))
	m.Write("/etc/fstab", "")
	m.Write("/etc/systemd/network/10-eth0.network", "[Match]\nName=eth0\n[Network]\nAddress="+m.Addr()+"/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n[Route]\nDestination=224.0.0.0/4\n")
	m.link("/lib/systemd/system/multi-user.target", units+"/default.target")
	m.link("/lib/systemd/system/systemd-networkd.service", units+"/multi-user.target.wants/systemd-networkd.service")
	m.link("/lib/systemd/system/systemd-networkd-wait-online.service", units+"/network-online.target.wants/systemd-networkd-wait-online.service")
	w.run("ip", "netns", "add", m.space())
	w.onSwitch(system.Cable("br0", "v"+strconv.Itoa(i), m.space(), "eth0"))
	return m
}

// Name is the machine's host name.
func (m *Machine) Name() string { return "m" + strconv.Itoa(m.Number) }

// Addr is its address.
func (m *Machine) Addr() string  { return subnet + strconv.Itoa(m.Number) }
func (m *Machine) space() string { return fmt.Sprintf("%s-%d", m.net.base, m.Number) }

// Cgroup is the folder in which this machine sees its own cgroups.
func (m *Machine) Cgroup() string { return filepath.Join(m.net.cgroups, m.space()) }

func (m *Machine) link(to, at string) {
	m.net.t.Helper()
	at = filepath.Join(m.dir, "up", at)
	if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
		m.net.t.Fatal(err)
	}
	if err := os.Symlink(to, at); err != nil {
		m.net.t.Fatal(err)
	}
}

// Write puts a file on the machine's disk.
func (m *Machine) Write(path, text string) {
	m.net.t.Helper()
	if m.leader != 0 {
		cmd := m.Command("sh", "-c", `mkdir -p "${0%/*}" && cat >"$0"`, path)
		cmd.Stdin = strings.NewReader(text)
		if out, err := cmd.CombinedOutput(); err != nil {
			m.net.t.Fatalf("write %s on %s: %v %s", path, m.Name(), err, out)
		}
		return
	}
	path = filepath.Join(m.dir, "up", path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		m.net.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		m.net.t.Fatal(err)
	}
}

// Boot starts the machine and returns when it has started all that it should.
func (m *Machine) Boot() {
	m.net.t.Helper()
	if err := os.MkdirAll(m.Cgroup(), 0o755); err != nil {
		m.net.t.Fatal(err)
	}
	console, err := os.OpenFile(filepath.Join(m.dir, "console"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		m.net.t.Fatal(err)
	}
	defer console.Close()
	script := filepath.Join(m.dir, "boot.sh")
	if err := os.WriteFile(script, []byte(bootScript), 0o600); err != nil {
		m.net.t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", `echo $$ >"$0"/cgroup.procs && exec "$@"`, m.Cgroup(), "ip", "netns", "exec", m.space(),
		"unshare", "--pid", "--fork", "--kill-child", "--ipc", "--uts", "sh", script, m.dir)
	cmd.Stdout, cmd.Stderr = console, console
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		m.net.t.Fatal(err)
	}
	go func() { _ = cmd.Wait() }()
	lab.Wait(m.net.t, m.Name()+" has a first process", bootTime, func() bool {
		out, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", cmd.Process.Pid))
		m.leader, _ = strconv.Atoi(strings.TrimSpace(string(out)))
		comm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", m.leader))
		return string(comm) == "systemd\n"
	})
	lab.Wait(m.net.t, m.Name()+" has booted", bootTime, func() bool {
		state, _ := m.Run("systemctl", "is-system-running")
		return state == "running" || state == "degraded"
	})
}

// PowerOff ends the machine at once, as if its power had failed. Its disk stays.
func (m *Machine) PowerOff() {
	if m.leader == 0 {
		return
	}
	_ = os.WriteFile(m.Cgroup()+"/cgroup.kill", []byte("1"), 0)
	m.leader = 0
	lab.Wait(m.net.t, m.Name()+" is off", bootTime, func() bool {
		events, err := os.ReadFile(m.Cgroup() + "/cgroup.events")
		return err != nil || bytes.Contains(events, []byte("populated 0"))
	})
	var dirs []string
	_ = filepath.WalkDir(m.Cgroup(), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			dirs = append(dirs, path)
		}
		return nil
	})
	for _, dir := range slices.Backward(dirs) {
		_ = os.Remove(dir)
	}
}

// Command is a command of root's on the machine.
func (m *Machine) Command(args ...string) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"-t", strconv.Itoa(m.leader), "-a", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
		"HOME=/root", "LANG=C.UTF-8", "SYSTEMD_PAGER=", "SYSTEMD_COLORS=0"}, args...)...)
}

// Run runs a command and returns what it prints, without the last line's end.
func (m *Machine) Run(args ...string) (string, error) {
	out, err := m.Command(args...).CombinedOutput()
	return strings.TrimSuffix(string(out), "\n"), err
}

// Do is Run for what must succeed.
func (m *Machine) Do(args ...string) string {
	m.net.t.Helper()
	out, err := m.Run(args...)
	if err != nil {
		m.net.t.Fatalf("%s on %s: %v\n%s", strings.Join(args, " "), m.Name(), err, out)
	}
	return out
}

// Plug connects the machine's cable, or pulls it.
func (m *Machine) Plug(in bool) {
	m.net.t.Helper()
	m.net.run("ip", "-n", m.net.base, "link", "set", "v"+strconv.Itoa(m.Number), map[bool]string{true: "up", false: "down"}[in])
}

// Processes are those of a cgroup and all below it, as seen from here.
func (m *Machine) Processes(cgroup string) (pids []int) {
	_ = filepath.WalkDir(filepath.Join(m.Cgroup(), cgroup), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return nil // it is just going
		}
		b, _ := os.ReadFile(path + "/cgroup.procs")
		for word := range strings.FieldsSeq(string(b)) {
			pid, _ := strconv.Atoi(word)
			pids = append(pids, pid)
		}
		return nil
	})
	return pids
}

// Mounted reports whether the machine has a file system at the given folder.
func (m *Machine) Mounted(folder string) bool {
	mounts, _ := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", m.leader)) // a machine that is off has none
	return bytes.Contains(mounts, []byte(" "+folder+" "))
}
