package main

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

const (
	nameVariable = "INTERLOK_HA_FAILOVER_NAME"
	// isolatedVariable is set in a test that has namespaces of its own, in which it may create a network.
	isolatedVariable = "PARTS_TEST_IS_ISOLATED"
)

// TestMain makes the test's binary the example itself if it is started as an instance.
func TestMain(m *testing.M) {
	if os.Getenv(nameVariable) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// publish is one run of the example's effect.
type publish struct {
	instance string
	order    int
	key      string
}

// cluster runs instances of the example, and collects their effects.
type cluster struct {
	t         *testing.T
	dir       string
	names     []string
	quorum    int
	processes map[string]*exec.Cmd
	arriving  chan publish
	received  map[int][]publish // received has the effects of each order that await has seen.
	mayRepeat map[int]bool      // mayRepeat has the orders that a fault allows to be published twice.
}

// run runs a command that changes the network.
func (c *cluster) run(command ...string) {
	c.t.Helper()
	if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %v: %s", command, err, output)
	}
}

func (c *cluster) address(name string) string {
	return fmt.Sprint("10.0.0.", slices.Index(c.names, name)+1)
}

// connect gives each instance a machine, which is a network namespace with a cable to one bridge.
func (c *cluster) connect() {
	c.run("mount", "-t", "tmpfs", "none", "/run")
	c.run(system.Bridge("br0")...)
	for _, name := range c.names {
		c.run("ip", "netns", "add", name)
		c.run(system.Cable("br0", "to-"+name, name, "eth0")...)
		c.run("ip", "-n", name, "address", "add", c.address(name)+"/24", "dev", "eth0")
		c.run("ip", "-n", name, "link", "set", "eth0", "up")
		c.run("ip", "-n", name, "link", "set", "lo", "up")
	}
}

func (c *cluster) start(name string) {
	cmd := exec.Command("ip", "netns", "exec", name, os.Args[0])
	cmd.Env = []string{
		nameVariable + "=" + name,
		"INTERLOK_HA_FAILOVER_STATE_DIR=" + filepath.Join(c.dir, name),
		"INTERLOK_HA_FAILOVER_INTERFACE=eth0",
		"INTERLOK_HA_FAILOVER_CACHE_BIND=" + c.address(name) + ":2712",
		"INTERLOK_HA_FAILOVER_RETRIES=8",
		"INTERLOK_HA_FAILOVER_KEY=none",
		fmt.Sprint("INTERLOK_HA_FAILOVER_QUORUM=", c.quorum),
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stderr = os.Stderr

	// With this kind of pipe, Wait returns only after the last line has been read.
	output, stdout := io.Pipe()
	cmd.Stdout = stdout

	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.processes[name] = cmd
	c.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = stdout.Close()
	})

	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			p := publish{instance: name}
			if _, err := fmt.Sscanf(lines.Text(), "publishing o-%d with the key %s", &p.order, &p.key); err == nil {
				c.arriving <- p
			}
		}
	}()
}

// await collects effects until one of them is wanted, and returns that.
func (c *cluster) await(wanted func(publish) bool) publish {
	c.t.Helper()
	timeout := time.After(time.Minute)
	for {
		select {
		case p := <-c.arriving:
			c.received[p.order] = append(c.received[p.order], p)
			if wanted(p) {
				return p
			}
		case <-timeout:
			c.t.Fatalf("the wanted effect has not run; these have: %v", c.received)
		}
	}
}

// awaitOrder waits until an order is published, and returns the name of the master.
func (c *cluster) awaitOrder(order int) string {
	c.t.Helper()
	return c.await(func(p publish) bool { return p.order >= order }).instance
}

// awaitSuccessor waits until another instance than the former master publishes, and returns that order.
func (c *cluster) awaitSuccessor(former string) int {
	c.t.Helper()
	return c.await(func(p publish) bool { return p.instance != former }).order
}

// end sends a signal to an instance, and returns how the instance has exited.
func (c *cluster) end(name string, signal os.Signal) error {
	if err := c.processes[name].Process.Signal(signal); err != nil {
		c.t.Fatal(err)
	}
	return c.processes[name].Wait()
}

// highest returns the highest order that has been published.
func (c *cluster) highest() int { return slices.Max(slices.Collect(maps.Keys(c.received))) }

// awaitProgress waits until further orders are published, and returns the name of the master.
func (c *cluster) awaitProgress() string {
	c.t.Helper()
	return c.awaitOrder(c.highest() + 8)
}

// interrupt makes the master lose its work at once. The order in progress may then be published once more.
func (c *cluster) interrupt(fault func()) {
	c.mayRepeat[c.await(func(publish) bool { return true }).order] = true
	fault()

	// On a busy machine the master may have reached further orders before the fault.
	for len(c.arriving) > 0 {
		c.mayRepeat[c.await(func(publish) bool { return true }).order] = true
	}
}

func (c *cluster) wantNoRepeatedOrder() {
	c.t.Helper()
	for order := 1; order <= c.highest(); order++ {
		runs := c.received[order]
		isRepetition := c.mayRepeat[order] && len(runs) == 2 && runs[0].key == runs[1].key
		if len(runs) != 1 && !isRepetition {
			c.t.Errorf("the effects of order %d are %v, want one", order, runs)
		}
	}
}

// survive takes a cluster through a kill, a handover, a split that heals, and a kill of all instances.
func (c *cluster) survive() {
	runtime.LockOSThread() // The instances die with the thread that has started them.
	defer runtime.UnlockOSThread()

	c.connect()
	for _, name := range c.names {
		c.start(name)
	}

	master := c.awaitOrder(8)
	c.interrupt(func() { _ = c.end(master, syscall.SIGKILL) })
	c.awaitSuccessor(master)
	c.start(master)

	master = c.awaitOrder(c.highest() + 12)
	if err := c.end(master, syscall.SIGTERM); err != nil {
		c.t.Errorf("the master has ended its handover with %v, want no error", err)
	}
	c.awaitSuccessor(master)
	c.start(master)

	master = c.awaitOrder(c.highest() + 12)
	c.split(master)

	c.awaitProgress()
	c.interrupt(func() {
		for _, name := range c.names {
			_ = c.processes[name].Process.Kill()
		}
		for _, name := range c.names {
			_ = c.processes[name].Wait()
		}
	})
	for _, name := range c.names {
		c.start(name)
	}
	c.awaitOrder(c.highest() + 2)
	c.wantNoRepeatedOrder()
}

// split cuts the master off until another instance has taken over. Without a quorum both go on, and each publishes the
// orders of that time, because each has a broker that offers all orders.
func (c *cluster) split(master string) {
	c.interrupt(func() { c.run("ip", "link", "set", "to-"+master, "nomaster") })
	first := c.awaitSuccessor(master)
	c.run("ip", "link", "set", "to-"+master, "master", "br0")

	if c.quorum == 0 {
		c.awaitProgress()
		for order := first; order <= c.highest(); order++ {
			c.mayRepeat[order] = true
		}
	}
}

func TestOrdersSurviveAKillAHandoverASplitAndAKillOfAll(t *testing.T) {
	system.Test(t)
	for _, c := range []*cluster{{names: []string{"a", "b"}}, {names: []string{"a", "b", "c"}, quorum: 2}} {
		t.Run(fmt.Sprint("quorum_", c.quorum), func(t *testing.T) {
			t.Parallel()
			if os.Getenv(isolatedVariable) == "" {
				runIsolated(t)
				return
			}

			c.t = t
			c.dir = t.TempDir()
			c.processes = map[string]*exec.Cmd{}
			c.arriving = make(chan publish, 1000)
			c.received = map[int][]publish{}
			c.mayRepeat = map[int]bool{}
			c.survive()
		})
	}
}

// runIsolated runs the test again, in a process that has namespaces of its own.
func runIsolated(t *testing.T) {
	cmd := exec.Command("unshare", "--map-root-user", "--net", "--mount", os.Args[0], "-test.run", t.Name())
	cmd.Env = append(os.Environ(), isolatedVariable+"=1", "PATH="+os.Getenv("PATH")+":/usr/sbin")
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}
