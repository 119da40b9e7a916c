//go:build linux

package netns

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// slow are settings whose lease of 3 s is long enough to tell a timer from the crash path.
var slow = []string{"failover.delay=300", "failover.retries=10"}

// three starts a cluster of three and waits for its master, whose number comes
// with it.
func three(t *testing.T, set ...string) (w *network, c *lab.Cluster, m *lab.Instance) {
	t.Helper()
	w, c = newNetwork(t, 3), lab.New(t, append(set, lab.Fast...)...)
	return w, c, w.meet(c)
}

// meet starts three instances, and returns their master.
func (w *network) meet(c *lab.Cluster) *lab.Instance {
	w.t.Helper()
	for i := 1; i <= 3; i++ {
		w.start(c, i)
	}
	m := c.Settled(2 * soon)
	c.WaitSpans(1)
	for _, o := range c.Others(m) {
		o.WaitStatus("hears both others", soon, func(s admin.Status) bool { return len(s.Peers) == 2 })
	}
	// Confirmation takes one heartbeat more each way.
	start := m.MustStatus().Packets.Received
	m.WaitStatus("hears everybody again", soon, func(s admin.Status) bool { return s.Packets.Received >= start+6 })
	return m
}

func reigns(s admin.Status) bool { return s.Instance.State == admin.StateMaster }

// TestPartitionWithoutQuorum cuts the master off from the two others: it finds
// itself isolated and steps down, so that one master is left, and is a slave
// after the heal.
func TestPartitionWithoutQuorum(t *testing.T) {
	t.Parallel()
	w, c, m := three(t)
	others := c.Others(m)
	w.cut(number(m))
	next := c.Settled(soon, others...)
	m.WaitLog("Isolated", 1, soon)
	m.WaitStatus("steps down", soon, func(s admin.Status) bool { return !reigns(s) })
	lab.Never(t, "the isolated one claims", 2*time.Second, func() bool { return m.Promotions() > 1 })
	w.heal(number(m))
	if now := c.Settled(soon); now != next {
		t.Errorf("%s is master after the heal, want %s", now.Name, next.Name)
	}
	if n := c.Promotions(); n != 2 {
		t.Errorf("%d promotions, want 2", n)
	}
}

// carried puts at the master, which has all slaves in sync again, and wants all
// to hold it.
func carried(t *testing.T, c *lab.Cluster, key string) {
	t.Helper()
	others := len(c.Others(nil)) - 1
	var m *lab.Instance
	lab.Wait(t, "all are in sync", 2*soon, func() bool {
		for _, i := range c.Others(nil) {
			if s, err := i.Status(); err == nil && reigns(s) && len(s.Cache.InSync) == others {
				m = i
				return true
			}
		}
		return false
	})
	c.Do("cache", "put", key, "v", "--instance", m.Name)
	for _, i := range c.Others(nil) {
		lab.Wait(t, i.Name+" holds "+key, 2*soon, func() bool { return c.CLI("cache", "get", key, "--instance", i.Name).Code == 0 })
		i.WaitStatus("has no alarm about its address", soon, func(s admin.Status) bool {
			return !slices.ContainsFunc(s.Problems, func(p admin.Finding) bool {
				return strings.Contains(p.Summary, "address")
			})
		})
	}
}

// TestNoRoute has hosts whose one card has no route but that to its own network,
// and whose settings name no card.
func TestNoRoute(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 2)
	c := lab.New(t, lab.Fast...)
	for i := 1; i <= 2; i++ {
		w.in(w.space(i), "ip", "route", "del", "224.0.0.0/4", "dev", "eth0")
		w.start(c, i, "failover.interface=")
	}
	m := c.Settled(2 * soon)
	for _, i := range c.Others(nil) {
		i.WaitStatus("hears the other", soon, func(s admin.Status) bool { return len(s.Peers) == 1 })
	}
	if n := c.Promotions(); n != 1 {
		t.Errorf("%d promotions, want 1 of %s", n, m.Name)
	}
}

// TestUnicastPeers has a network that carries no multicast: configured peers
// find each other, elect, and survive the death of the master.
func TestUnicastPeers(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 3)
	for i := 1; i <= 3; i++ {
		w.bridge(i, "mcast_flood", "off")
	}
	c := lab.New(t, lab.Fast...)
	for i := 1; i <= 3; i++ {
		peers := ""
		for j := 1; j <= 3; j++ {
			if j != i {
				peers += w.addr(j) + ";"
			}
		}
		w.start(c, i, "failover.peers="+peers)
	}
	m := c.Settled(2 * soon)
	c.WaitSpans(1)
	for _, i := range c.Others(nil) {
		i.WaitStatus("hears both peers", soon, func(s admin.Status) bool { return len(s.Peers) == 2 })
	}
	if n := c.Promotions(); n != 1 {
		t.Errorf("%d promotions, want 1", n)
	}
	m.KillHard()
	c.Settled(2 * soon)
	c.WaitSpans(2)
	c.NoOverlap()
}

// TestSplitLeavesMessages: without a quorum both sides of a split begin a message. Afterwards the master that
// stays has the other one's message in flight, and a problem for as long as nobody takes care of it.
func TestSplitLeavesMessages(t *testing.T) {
	t.Parallel()
	w, c := newNetwork(t, 2), lab.New(t, lab.Fast...)
	both := []*lab.Instance{w.start(c, 1), w.start(c, 2)}
	c.Settled(2 * soon)
	w.cut(2)
	for _, i := range both {
		i.WaitStatus("is master", 2*soon, reigns)
		c.Do("cache", "put", "of-"+i.Name, "spoon", "--in-flight", "--instance", i.Name)
	}
	w.heal(2)
	m := c.Settled(2 * soon)
	unattended := func(s admin.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p admin.Finding) bool { return p.Code == admin.ProblemInFlight })
	}
	m.WaitStatus("has the problem in-flight", 2*soon, unattended)
	c.Do("cache", "put", "of-"+c.Others(m)[0].Name, "done", "--instance", m.Name)
	m.WaitStatus("has it no more", 2*soon, func(s admin.Status) bool { return !unattended(s) })
}
