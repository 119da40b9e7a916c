//go:build linux

package stored

import (
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// 0.2.0 has committed on disk, and has written the file "intact". Then 0.1.0 has acknowledged records in memory, and
// has left that file as it was.
func TestOutdatedIntactFileIsNotTrusted(t *testing.T) {
	c := newCluster(t, programs{instance: lab.Binary()}, timing...)
	recording{release: "0.1.0", name: "after-0.2.0"}.unpack(t, c.Dir)
	intact := filepath.Join(c.StateDir("a"), "intact")
	if !exists(intact) {
		t.Fatal("the recording lacks the file intact")
	}

	// A master would make its copy intact.
	wire := c.Wire(c.Key(strings.TrimPrefix(c.key, "failover.key=")))
	c.start("a", "failover.quorum=1", "failover.cache.commit=disk", "failover.candidate=false")

	hasCopy := func(h lab.Heard) bool { return h.Packet.Log.N > 0 }
	lab.Wait(t, "a heartbeat with the position of the copy", patience, func() bool {
		return slices.ContainsFunc(wire.Heard(), hasCopy)
	})

	heard := wire.Heard()
	flags := heard[slices.IndexFunc(heard, hasCopy)].Packet.Copy.Flags
	if flags.Has(heartbeat.CopyIntact) || flags.Has(heartbeat.CopyDurable) {
		t.Errorf("the copy has the flags %v, want it neither intact nor durable", flags)
	}
	if exists(intact) {
		t.Error("the file intact is left for the next start")
	}
}

// A program with package ha of 0.2.0 has stored the failed message "order" under its alternate key, because a map had
// an entry with that key. Then a program of 0.1.0 has completed the message, and has stored it under its id.
func TestMessageUnderBothKeysHasItsNewerValue(t *testing.T) {
	dir := t.TempDir()
	recording{release: "0.1.0", name: "maps"}.unpack(t, dir)

	c, err := cache.Open(cache.Config{
		Cluster: "shop",
		Name:    "a",
		Bind:    netip.MustParseAddrPort("127.0.0.1:0"),
		Dir:     filepath.Join(dir, "state", "a"),
		Maps:    &cache.Maps{},
		Format:  mirror.Format(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { check(c.Close()) }()

	stored, _ := must(c.Named(cache.DefaultName)).Message("order")
	if m, err := mirror.Unmarshal(stored.Value); err != nil || m.State != mirror.Done {
		t.Errorf("the message is %+v with the error %v, want it done", m, err)
	}
}
