//go:build linux

package netns

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

var copies = flag.Int("copies", 1, "how often the master goes while an instance copies the cache")

const (
	entries   = 2_000
	entrySize = 6_000
)

// TestMasterGoesDuringACopy: the master goes while the only instance that may
// succeed it is still copying the cache. Nothing is lost: another instance,
// which may not be master, holds all of it, or the master stays until it is
// copied.
func TestMasterGoesDuringACopy(t *testing.T) {
	t.Parallel()
	for _, v := range []struct {
		name    string
		planned bool
		async   bool
	}{
		{"killed, asynchronous", false, true},
		{"killed, synchronous", false, false},
		{"stopped, asynchronous", true, true},
		{"stopped, synchronous", true, false},
	} {
		t.Run(v.name, func(t *testing.T) {
			t.Parallel()
			for n := range *copies {
				t.Run(fmt.Sprint(n+1), func(t *testing.T) { masterGoesDuringACopy(t, v.planned, v.async) })
			}
		})
	}
}

func masterGoesDuringACopy(t *testing.T, planned, async bool) {
	w := newNetwork(t, 3)
	set := []string{
		fmt.Sprint("failover.cache.replicate.asynchronously=", async),
		"failover.cache.commit=memory",
		"failover.cache.ring.bytes=1M",
	}
	c := lab.New(t, append(set, slow...)...)
	old := w.start(c, 1)
	old.WaitState(admin.StateMaster, soon)
	var full *lab.Instance
	if !planned {
		full = w.start(c, 2, "failover.candidate=false")
		full.WaitState(admin.StateSlave, soon)
	}
	fill(t, c, old)
	if full != nil {
		lab.Wait(t, "a whole copy", 2*soon, func() bool { return held(t, c, full) == entries })
	}
	w.slow(3, "10mbit") // 10 s for all
	next := w.start(c, 3)
	next.WaitLog("Cache snapshot", 1, soon)
	old.WaitStatus("hears its successor", soon, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Peers, func(p admin.Peer) bool { return p.Name == next.Name && p.State == admin.StateSlave })
	})
	if n := held(t, c, next); n == entries {
		t.Fatal("the copy is whole already")
	}
	if planned {
		old.Signal(syscall.SIGTERM)
	} else {
		w.cut(1) // the machine dies
		old.KillHard()
	}
	w.slow(3, "80mbit")
	next.WaitLog("Promoted to Master node", 1, 6*soon)
	if n := held(t, c, next); n != entries {
		t.Errorf("the new master holds %d of %d entries", n, entries)
	}
	if full != nil {
		full.WaitStatus("follows", soon, func(s admin.Status) bool { return s.Master != nil && s.Master.Name == next.Name })
		if n := held(t, c, full); n != entries {
			t.Errorf("the other instance holds %d of %d entries", n, entries)
		}
	}
}

// fill puts the entries.
func fill(t *testing.T, c *lab.Cluster, i *lab.Instance) {
	t.Helper()
	client, value := adminclient.New(c.Socket(i.Name)), make([]byte, entrySize)
	var all sync.WaitGroup
	for part := range 8 {
		all.Go(func() {
			for n := part; n < entries; n += 8 {
				if err := client.CachePut(t.Context(), admin.DefaultCache, fmt.Sprint("message-", n), value, false, soon); err != nil {
					t.Errorf("put %d: %v", n, err)
					return
				}
			}
		})
	}
	all.Wait()
}

// held is how many entries an instance holds.
func held(t *testing.T, c *lab.Cluster, i *lab.Instance) int {
	t.Helper()
	stats, err := adminclient.New(c.Socket(i.Name)).CacheStats(t.Context())
	if err != nil {
		t.Fatalf("cache of %s: %v", i.Name, err)
	}
	named, err := stats.Named("")
	if err != nil {
		t.Fatal(err)
	}
	return named.Entries
}

// slow bounds what comes to a node. A stream has less under way than the queue
// takes, so heartbeats are not lost to it.
func (w *network) slow(i int, rate string) {
	w.t.Helper()
	w.in(w.space(i), "sysctl", "-q", "-w", "net.ipv4.tcp_rmem=4096 131072 262144")
	w.in(w.hub(), "tc", "qdisc", "replace", "dev", w.port(i), "root", "tbf", "rate", rate, "burst", "64kb", "latency", "1s")
}
