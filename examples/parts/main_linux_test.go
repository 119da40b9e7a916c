package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

const nameVariable = "INTERLOK_HA_FAILOVER_NAME"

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
	port      int
	processes map[string]*exec.Cmd
	arriving  chan publish
	received  map[int][]publish // received has the effects of each order that await has seen.
}

func (c *cluster) start(name string) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = []string{
		nameVariable + "=" + name,
		"INTERLOK_HA_FAILOVER_STATE_DIR=" + filepath.Join(c.dir, name),
		fmt.Sprint("INTERLOK_HA_FAILOVER_PORT=", c.port),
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

func TestOrdersSurviveAKillAHandoverAndARestart(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // The instances die with the thread that has started them.
	defer runtime.UnlockOSThread()

	c := &cluster{
		t:         t,
		dir:       t.TempDir(),
		port:      int(system.FreePort(t)),
		processes: map[string]*exec.Cmd{},
		arriving:  make(chan publish, 1000),
		received:  map[int][]publish{},
	}
	c.start("a")
	c.start("b")
	c.start("c")

	// The killed master starts again, so that a quorum remains after the handover.
	first := c.awaitOrder(8)
	_ = c.end(first, syscall.SIGKILL)
	interrupted := c.awaitSuccessor(first)
	c.start(first)

	second := c.awaitOrder(interrupted + 10)
	if err := c.end(second, syscall.SIGTERM); err != nil {
		t.Errorf("the master has ended its handover with %v, want no error", err)
	}
	last := c.awaitSuccessor(second) + 2
	c.awaitOrder(last)

	// Only the effect that the kill has interrupted may have run twice, and then with the same key.
	for order := 1; order <= last; order++ {
		runs := c.received[order]
		isRepetition := order == interrupted && len(runs) == 2 && runs[0].key == runs[1].key
		if len(runs) != 1 && !isRepetition {
			t.Errorf("the effects of order %d are %v, want one", order, runs)
		}
	}

	// The cluster does not begin anew after all instances have ended.
	for name := range c.processes {
		if name != second {
			_ = c.end(name, syscall.SIGKILL)
		}
	}
	c.start("a")
	c.start("b")
	c.start("c")
	if p := c.await(func(p publish) bool { return p.order == 1 || p.order > last+5 }); p.order == 1 {
		t.Error("the first order is published again after the restart")
	}
}
