//go:build linux

package table

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/bench/internal/rig"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// contest has the sides of one group. They end with it, so that they take no processor time from the next one.
type contest struct {
	t       *testing.T
	group   group
	current *source
	network network

	ours *side
	// released is nil without -release.
	released *side
	peers    map[string]*side
}

func newContest(t *testing.T, g group, current, released *source) *contest {
	c := &contest{t: t, group: g, current: current, peers: map[string]*side{}}
	if *roundTrip > 0 {
		c.network = newNetwork(t, *roundTrip)
	}

	c.ours = c.startCluster("interlok-ha", current)
	if released != nil {
		c.released = c.startCluster("the release", released)
	}
	return c
}

// startCluster starts three instances with the group's program, and waits until both slaves are in sync.
func (c *contest) startCluster(name string, from *source) *side {
	from.t = c.t
	s, program := newSide(c.t, name, c.group.program(from))

	lab.Use(from.instance())
	cluster := lab.New(c.t, rig.Settings(strings.Fields(*settings)...)...)
	near, far := c.network.near, c.network.far
	for _, name := range []string{"a", "b", "c"} {
		run := lab.Run{Name: name, Command: program, Prefix: near.prefix(), Interface: near.card}
		if name == "a" {
			run.Set = []string{"failover.slave.position=1"} // The master has to be near its callers.
		} else {
			run.Prefix, run.Interface = far.prefix(), far.card
		}
		if name == "c" && *witness {
			run.Set = []string{"failover.candidate=false"}
		}
		if c.group.via == "ha" {
			run.Program, run.Command = program, nil
		}
		s.roots = append(s.roots, cluster.Run(run).PID)
	}

	master := cluster.Settled(time.Minute)
	if master.Name != "a" && far != near {
		c.t.Fatalf("the master of %s is %s, want a", name, master.Name)
	}
	master.WaitStatus("both slaves are in sync", time.Minute, func(s admin.Status) bool {
		return len(s.Cache.InSync) == 2 && s.Cache.Commit == "disk"
	})
	s.firstTurn = c.group.firstTurn
	s.slave = adminclient.New(cluster.Socket(cluster.Others(master)[0].Name))
	return s
}

// peer returns a baseline, and starts it at the first call.
func (c *contest) peer(name string) *side {
	if c.peers[name] != nil {
		return c.peers[name]
	}

	var db postgres
	var words []string
	switch name {
	case inbox:
		db = startPostgres(c.t, *standbys, c.network)
		words = []string{"env", "PATH=" + postgresPrograms(), c.current.build("peer"), "inbox", db.url}
	case dbos:
		db = startPostgres(c.t, 0, network{})
		words = []string{c.current.build("peer"), "dbos", db.url}
	case dbosInPython:
		db = startPostgres(c.t, 0, network{})
		words = append(c.current.python(), db.url)
	case inboxInNode:
		db = startPostgres(c.t, *standbys, c.network)
		words = peerInNode(c.t, "inbox", db)
	case dbosInNode:
		db = startPostgres(c.t, 0, network{})
		words = peerInNode(c.t, "dbos", db)
	}

	s, program := newSide(c.t, name, words)
	if name == inboxInNode || name == dbosInNode {
		s.firstTurn = c.group.firstTurn // Its runtime compiles it meanwhile, as it does our program.
	}

	cmd := machine{}.command(program...)
	cmd.Stderr = os.Stderr
	must(c.t, cmd.Start())
	c.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })

	s.roots = append(db.servers, cmd.Process.Pid)
	c.peers[name] = s
	return s
}
