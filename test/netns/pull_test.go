//go:build linux

package netns

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/findings"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// committing returns the settings of a cluster that commits each put on the disks of a quorum.
func committing(quorum int) []string {
	return append([]string{
		fmt.Sprint("failover.quorum=", quorum), "failover.cache.bind=:2711", "failover.cache.commit=disk",
		"failover.cache.replicate.asynchronously=false", "failover.cache.max.entries=1000000",
	}, slow...)
}

// cutLink drops all packets between two nodes, until both are opened.
func (w *network) cutLink(i, j int) {
	w.firewall(i, "ip saddr "+w.addr(j)+" drop")
	w.firewall(j, "ip saddr "+w.addr(i)+" drop")
}

// inSync waits for a master with which all others are in sync, and returns it.
func inSync(c *lab.Cluster) *lab.Instance {
	master := c.Settled(6 * soon)
	master.WaitStatus("has all slaves in sync", 6*soon, func(s admin.Status) bool {
		return len(s.Cache.InSync) == len(c.Others(master))
	})
	return master
}

func finds(all []admin.Finding, code, text string) bool {
	return slices.ContainsFunc(all, func(f admin.Finding) bool {
		return f.Code == code && strings.Contains(findings.Whole(f), text)
	})
}

// mirrors checks that a slave without a stream gets a new entry, and says from where.
func mirrors(t *testing.T, c *lab.Cluster, master, slave, through *lab.Instance, key string) {
	t.Helper()
	c.Do("cache", "put", key, "shipped", "--socket", c.Socket(master.Name))
	want := held(t, c, master)
	slave.WaitStatus("has the entry", 3*soon, func(s admin.Status) bool { return s.Cache.Entries == want })
	got := c.CLI("cache", "get", key, "--socket", c.Socket(slave.Name))
	if got.Stdout != "shipped" || !strings.Contains(got.Stderr, "mirrored through "+through.Name) {
		t.Errorf("cache get gives %+v", got)
	}
	got = c.CLI("messages", "show", "unknown", "--socket", c.Socket(slave.Name))
	if !strings.Contains(got.Stderr, "not connected to a master") {
		t.Errorf("messages show gives %+v", got)
	}
	got = c.CLI("messages", "ls", "--socket", c.Socket(slave.Name))
	if !strings.Contains(got.Stderr, "may be missing; mirrored through "+through.Name) {
		t.Errorf("messages ls gives %+v", got)
	}
	if got = c.CLI("status", "--socket", c.Socket(slave.Name)); !strings.Contains(got.Stdout, "mirrored through") {
		t.Errorf("status gives %+v", got)
	}
}

func TestCutOffSlaveMirrorsThroughAPeer(t *testing.T) {
	t.Parallel()
	w, c := newNetwork(t, 3), lab.New(t, committing(2)...)
	for i := 1; i <= 3; i++ {
		w.start(c, i)
	}
	master := inSync(c)
	slave, peer := c.Others(master)[0], c.Others(master)[1]
	w.cutLink(number(master), number(slave))
	mirrors(t, c, master, slave, peer, "o-1")
	slave.KillHard()
	slave = w.start(c, number(slave)) // this process never receives a packet of the master
	mirrors(t, c, master, slave, peer, "o-2")
	slave.WaitStatus("reports the link", 3*soon, func(s admin.Status) bool {
		return finds(s.Problems, admin.ProblemCacheUnreachable, "copies from "+peer.Name)
	})
}

// With protocol 3.3 a slave takes over when the pings stop, so only the way to the cache is closed.
func TestCutOffSlaveMirrorsWithPings(t *testing.T) {
	t.Parallel()
	w, c := newNetwork(t, 3), lab.NewPings(t, false, "failover.cache.bind=:2711", "failover.ping.interval.seconds=1")
	master := w.start(c, 1)
	master.WaitState(admin.StateMaster, 3*soon)
	slave, peer := w.start(c, 2), w.start(c, 3)
	master.WaitStatus("has both slaves in sync", 3*soon, func(s admin.Status) bool { return len(s.Cache.InSync) == 2 })
	w.firewall(2, "ip saddr "+w.addr(1)+" tcp sport 2711 drop")
	mirrors(t, c, master, slave, peer, "o-1")
	if lab.Full() {
		slave.WaitStatus("names the port", 9*soon, func(s admin.Status) bool {
			return finds(s.Advice, admin.AdvicePortClosed, w.addr(1)+":2711")
		})
	}
}

func TestClosedPortIsNamed(t *testing.T) {
	if !lab.Full() {
		t.Skip("waits for up to a minute, so it needs -full")
	}
	t.Parallel()
	w, c := newNetwork(t, 3), lab.New(t, committing(2)...)
	old, witness := w.start(c, 1), w.start(c, 3, "failover.candidate=false")
	old.WaitState(admin.StateMaster, 6*soon)
	next, port := w.start(c, 2), w.addr(2)+":2711"
	inSync(c)
	w.firewall(2, "iifname eth0 tcp dport 2711 drop")
	for _, i := range []*lab.Instance{old, witness} {
		s := i.WaitStatus("names the port", 9*soon, func(s admin.Status) bool {
			return finds(s.Advice, admin.AdvicePortClosed, `"n2" at `+port)
		})
		if finds(s.Problems, admin.ProblemCacheUnreachable, "") {
			t.Errorf("%s has the problems %v", i.Name, s.Problems)
		}
	}
	old.KillHard()
	s := next.WaitStatus("names its own port", 3*soon, func(s admin.Status) bool {
		return finds(s.Problems, admin.ProblemCommit, port) || finds(s.Problems, admin.ProblemCacheUnreachable, port)
	})
	t.Log(s.Instance.State, s.Problems)
}

// In each round some links among five members are cut under load, and then the master dies.
func TestNoPutIsLostWithCutLinks(t *testing.T) {
	if !lab.Full() {
		t.Skip("takes some minutes, so it needs -full")
	}
	t.Parallel()
	w, c := newNetwork(t, 5), lab.New(t, committing(3)...)
	for i := 1; i <= 5; i++ {
		w.start(c, i)
	}
	var acked []string
	pulls, master := 0, inSync(c)
	for round := range *takeovers {
		stop := putEverywhere(t, c, w.n, fmt.Sprint("round", round))
		slaves := c.Others(master)
		rand.Shuffle(len(slaves), func(a, b int) { slaves[a], slaves[b] = slaves[b], slaves[a] })
		pair := rand.Perm(len(slaves))
		links := [][2]*lab.Instance{{master, slaves[0]}, {slaves[pair[0]], slaves[pair[1]]}, {master, slaves[1]}}
		for _, l := range links[:1+rand.N(len(links))] {
			t.Logf("round %d: the master is %s, and %s is cut from %s", round, master.Name, l[0].Name, l[1].Name)
			w.cutLink(number(l[0]), number(l[1]))
		}
		time.Sleep(3500*time.Millisecond + rand.N(2*time.Second)) // the death falls before, into or between pulls
		for _, i := range slaves {
			if from := i.MustStatus().Cache.Copy; from != nil && from.Through != "" {
				pulls++
			}
		}
		if rand.N(2) == 0 {
			w.cut(number(master)) // the whole machine dies
		}
		master.KillHard()
		lab.Wait(t, "a successor that commits", 6*soon, func() bool {
			return slices.ContainsFunc(slaves, func(i *lab.Instance) bool {
				return c.CLI("cache", "put", "probe", "v", "--socket", c.Socket(i.Name)).Code == 0
			})
		})
		for i := 1; i <= w.n; i++ {
			w.in(w.space(i), "nft", "flush ruleset")
		}
		w.heal(number(master))
		w.start(c, number(master))
		master = inSync(c)
		acked = append(acked, stop()...)
	}
	client := adminclient.New(c.Socket(master.Name))
	for _, key := range acked {
		if _, err := client.CacheGet(t.Context(), admin.DefaultCache, key, false); err != nil {
			t.Fatalf("an acknowledged put is lost: %v", err)
		}
	}
	c.Do("cache", "verify", "--socket", c.Socket(master.Name))
	t.Logf("%d takeovers kept %d puts; %d times a slave was pulling at the death", *takeovers, len(acked), pulls)
	if pulls == 0 || len(acked) < *takeovers {
		t.Error("too little has happened to show anything")
	}
}

var takeovers = flag.Int("takeovers", 30, "how often the master dies while links are cut")

// putEverywhere offers new keys to all nodes until stop is called, which returns the acknowledged ones.
func putEverywhere(t *testing.T, c *lab.Cluster, nodes int, prefix string) (stop func() []string) {
	ctx, cancel := context.WithCancel(t.Context())
	acked := make([][]string, nodes)
	var writers sync.WaitGroup
	for i := range nodes {
		client := adminclient.New(c.Socket(fmt.Sprint("n", i+1)))
		writers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				key, pause := fmt.Sprintf("%s-%d-%d", prefix, i, n), 200*time.Millisecond
				if client.CachePut(ctx, admin.DefaultCache, key, []byte("v"), false, time.Second) == nil {
					acked[i], pause = append(acked[i], key), 15*time.Millisecond
				}
				time.Sleep(pause)
			}
		})
	}
	return func() []string {
		cancel()
		writers.Wait()
		return slices.Concat(acked...)
	}
}
