//go:build linux

package stored

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// siteMachines are the machines of a site. The first has the address 192.0.2.1, and so on.
var siteMachines = []string{"a", "b", "c"}

// A site has the machines of a cluster that init makes. Each has a network namespace, and a folder in dir that is the
// home of its user.
type site struct {
	t       *testing.T
	program string
	dir     string
	sockets string // the folder of the instances' sockets
	network string // how the names of the namespaces begin
}

func newSite(t *testing.T, program string) *site {
	t.Helper()
	s := &site{t: t, program: program, dir: t.TempDir(), sockets: system.SocketDir(t), network: lab.Namespaces()}
	addNamespace := func(name string) {
		lab.Do(t, ".", "ip", "netns", "add", s.namespace(name))
		t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", s.namespace(name)).Run() })
	}
	in := func(name string, words ...string) {
		lab.Do(t, ".", "ip", append([]string{"netns", "exec", s.namespace(name)}, words...)...)
	}

	addNamespace("hub")
	in("hub", system.Bridge("br0")...)
	for i, name := range siteMachines {
		addNamespace(name)
		in("hub", system.Cable("br0", "to-"+name, s.namespace(name), "eth0")...)
		in(name, "ip", "link", "set", "lo", "up")
		in(name, "ip", "link", "set", "eth0", "up")
		in(name, "ip", "address", "add", fmt.Sprintf("192.0.2.%d/24", i+1), "dev", "eth0")
	}
	return s
}

func (s *site) namespace(name string) string { return s.network + "-" + name }

func (s *site) settings(machine string) string { return filepath.Join(s.dir, machine, "settings") }

// command returns a call of the program on a machine. It is not root there, whose state would be in /var/lib.
func (s *site) command(machine string, args ...string) *exec.Cmd {
	home := filepath.Join(s.dir, machine)
	check(os.MkdirAll(home, 0o700))

	asUser := []string{"unshare", "--map-user=1000", "--map-group=1000", s.program}
	words := slices.Concat([]string{"netns", "exec", s.namespace(machine)}, asUser, args)

	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	s.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "ip", words...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + home, "XDG_STATE_HOME=" + home, "XDG_RUNTIME_DIR=" + s.sockets,
	}
	return cmd
}

// ask returns a subcommand for the instance of a machine.
func (s *site) ask(machine string, args ...string) *exec.Cmd {
	return s.command(machine, append(args, "--cluster", "shop", "--instance", machine)...)
}

// start starts the instances of some machines. The result stops them gracefully, and so does the end of the test.
func (s *site) start(machines ...string) (stop func()) {
	var running []*exec.Cmd
	stop = func() {
		for _, cmd := range running {
			_ = cmd.Process.Signal(syscall.SIGTERM) // It may have ended.
		}
		for _, cmd := range running {
			if err := cmd.Wait(); err != nil {
				s.t.Errorf("an instance has ended with %v", err)
			}
		}
		running = nil
	}

	for _, machine := range machines {
		// A new cluster would wait half a minute for a machine that is down.
		settings := filepath.Join(s.settings(machine), "bootstrap.properties")
		cmd := s.command(machine, "run", settings, "--set", "failover.alone.wait=0")
		cmd.Stderr = s.t.Output()
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		check(cmd.Start())
		running = append(running, cmd)
	}

	s.t.Cleanup(stop)
	return stop
}

// awaitMaster returns the machine whose instance is master.
func (s *site) awaitMaster(machines ...string) (master string) {
	s.t.Helper()
	lab.Wait(s.t, "a master", patience, func() bool {
		i := slices.IndexFunc(machines, func(name string) bool { return s.ask(name, "is-master").Run() == nil })
		if i >= 0 {
			master = machines[i]
		}
		return i >= 0
	})
	return master
}

// save writes the homes of all machines into an archive of the recording.
func (s *site) save(name string) {
	lab.Do(s.t, s.dir, "tar", "--create", "--gzip", "--sort=name", "--numeric-owner",
		"--file", filepath.Join(*recordInto, name+".tar.gz"), ".")
}

// recordSite records the machines after init and join, and again after the cluster has run.
func recordSite(t *testing.T) {
	s := newSite(t, recordedPrograms.instance)
	printed := output(t, s.command("a", "init", "--dir", s.settings("a"), "--name", "a", "--cluster", "shop",
		"--peers", "192.0.2.1,192.0.2.2,192.0.2.3", "--lease", "2s", "--", "/bin/true"))
	for _, machine := range siteMachines[1:] {
		join := s.command(machine, "join", "--dir", s.settings(machine), "--name", machine)
		join.Stdin = strings.NewReader(joinToken.FindString(printed))
		output(t, join)
	}
	s.save("init-new")

	stop := s.start(siteMachines...)
	master := s.awaitMaster(siteMachines...)
	for _, machine := range siteMachines {
		lab.Wait(t, "a healthy "+machine, patience, func() bool {
			return s.ask(machine, "status", "--exit-code").Run() == nil
		})
	}
	output(t, s.ask(master, "cache", "put", "stock/kettle", "7"))
	stop()
	s.save("init-used")
}

// onSites runs a test on the recording with this name of each release that has it.
func onSites(t *testing.T, name string, test func(*testing.T, *site)) {
	system.Test(t)
	if !lab.IsRoot() {
		t.Skip("network namespaces need root")
	}
	t.Parallel()

	for _, path := range recordings(t, name+".tar.gz") {
		t.Run(releaseOf(path), func(t *testing.T) {
			t.Parallel()
			s := newSite(t, lab.Binary())
			recording{release: releaseOf(path), name: name}.unpack(t, s.dir)
			test(t, s)
		})
	}
}

// Without the file "founder" on the machine of init, the first election would wait for c.
func TestMachineOfInitFoundsItsCluster(t *testing.T) {
	onSites(t, "init-new", func(_ *testing.T, s *site) {
		s.start("a", "b")
		s.awaitMaster("a", "b")
	})
}

// The machines b and c have joined, so they elect a master only if they find the state of the founded cluster.
func TestClusterOfInitOpensWhole(t *testing.T) {
	onSites(t, "init-used", func(t *testing.T, s *site) {
		s.start("b", "c")
		master := s.awaitMaster("b", "c")
		if got := output(t, s.ask(master, "cache", "get", "stock/kettle")); got != "7" {
			t.Errorf("the entry is %q, want 7", got)
		}
		if got := output(t, s.ask(master, "members", "ls")); !strings.Contains(got, "192.0.2.1") {
			t.Errorf("the members lack the machine a, which is down:\n%s", got)
		}

		// Only the file "home" says to which cluster the state of a belongs.
		settings := filepath.Join(s.settings("a"), "bootstrap.properties")
		printed, _ := s.command("a", "run", settings, "--set", "failover.cluster.id=other").CombinedOutput()
		if want := "failover.cluster.id was"; !strings.Contains(string(printed), want) {
			t.Errorf("a start with another cluster id prints\n%s\nwant %q in it", printed, want)
		}
	})
}
