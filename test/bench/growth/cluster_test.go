//go:build linux

package growth

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/bench/internal/rig"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// cluster has three instances, and a connection to the master's program.
type cluster struct {
	*lab.Cluster
	t *testing.T
	// run starts an instance, but has no name.
	run     lab.Run
	master  *lab.Instance
	control *net.UnixListener
	orders  *json.Encoder
	replies *json.Decoder
}

func startCluster(t *testing.T) *cluster {
	if !*measure {
		t.Skip("needs -measure")
	}

	instance, service := lab.Binary(), os.Args[0]
	if *release != "" {
		instance, service = buildRelease(t)
	}

	c := &cluster{t: t, Cluster: lab.New(t, rig.Settings("failover.cache.max.in.flight=1000000")...)}

	var err error
	c.control, err = net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(c.Dir, "orders")})
	c.must(err)
	t.Cleanup(func() { _ = c.control.Close() })

	c.run.Program = []string{instance, "run"}
	c.run.Command = []string{service, programWord, c.control.Addr().String()}
	for _, name := range []string{"a", "b", "c"} {
		c.startInstance(name)
	}
	c.awaitProgram()
	c.awaitSlaves()
	return c
}

// buildRelease builds the release's interlok-ha, and this package with the release's library.
func buildRelease(t *testing.T) (instance, service string) {
	dir := t.TempDir()
	instance = filepath.Join(dir, "interlok-ha")
	lab.Do(t, *release, "go", "build", "-trimpath", "-o", instance, "./cmd/interlok-ha")

	const core = "github.com/interlok-ha/interlok-ha"
	modules := filepath.Join(dir, "go.mod")
	lab.Do(t, "..", "cp", "go.mod", "go.sum", dir)
	for _, module := range []string{"", "/profiler/franz", "/profiler/natshook"} {
		lab.Do(t, "..", "go", "mod", "edit", "-replace="+core+module+"="+*release+module, modules)
	}

	service = filepath.Join(dir, "growth.test")
	lab.Do(t, "..", "go", "test", "-c", "-mod=mod", "-modfile="+modules, "-o", service, "./growth")
	return instance, service
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) startInstance(name string) {
	run := c.run
	run.Name = name
	c.Run(run)
}

// awaitProgram waits until the program of a new master has connected.
func (c *cluster) awaitProgram() {
	c.must(c.control.SetDeadline(time.Now().Add(time.Minute)))
	conn, err := c.control.Accept()
	c.must(err)
	c.t.Cleanup(func() { _ = conn.Close() })

	c.orders = json.NewEncoder(conn)
	c.replies = json.NewDecoder(conn)
}

func (c *cluster) awaitSlaves() {
	c.master = c.Settled(time.Minute)
	c.master.WaitStatus("both slaves are in sync", time.Minute, func(s admin.Status) bool {
		return len(s.Cache.InSync) == 2 && s.Cache.Commit == "disk"
	})
}

// receive returns the program's next reply.
func (c *cluster) receive() (r reply) {
	c.t.Helper()
	c.must(c.replies.Decode(&r))
	if r.Err != "" {
		c.t.Fatal(r.Err)
	}
	return r
}

// do has the program carry out an order that is not a work.
func (c *cluster) do(o order) {
	c.t.Helper()
	c.must(c.orders.Encode(o))
	c.receive()
}

// cost returns the processor time of all processes for one unit of a work, and the median time of a unit.
func (c *cluster) cost(w work) (cpu, took time.Duration) {
	pids := c.Descendants()
	for _, instance := range c.Others(nil) {
		pids = append(pids, instance.PID)
	}
	used := func() (sum time.Duration) {
		for _, pid := range pids {
			sum += lab.CPU(pid)
		}
		return sum
	}

	c.must(c.orders.Encode(order{Name: w.name}))
	c.receive()
	before := used()
	took = c.receive().Median
	cpu = (used() - before) / time.Duration(w.units)

	c.receive()
	return cpu, took
}
