//go:build linux

package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// Release 0.2.0 has neither the file "committed" nor the commit point in its pings. Each program follows the other,
// and starts with the other's state directory.
func TestCommitPointBesideRelease020(t *testing.T) {
	old, now := programOf(t, "205b947d"), lab.Binary()
	c := lab.New(t, "failover.quorum=2", "failover.cache.commit=disk", "failover.delay=600ms")
	do := func(name, line string) string {
		t.Helper()
		return c.Do(append(strings.Fields(line), "--socket", c.Socket(name))...)
	}
	stats := func(name string) (s admin.CacheStats) {
		if err := json.Unmarshal([]byte(do(name, "cache stats -o json")), &s); err != nil {
			t.Fatal(err)
		}
		return s
	}
	note := func() string {
		b, _ := os.ReadFile(filepath.Join(c.StateDir("a"), "committed"))
		return string(b)
	}
	for round, programs := range [][2]string{{now, old}, {old, now}, {now, old}} {
		before := note()
		a := c.Run(lab.Run{Name: "a", Program: []string{programs[0], "run"}})
		b := c.Run(lab.Run{Name: "b", Program: []string{programs[1], "run"}, Set: []string{"failover.candidate=false"}})
		a.WaitStatus("a slave in sync", time.Minute, func(s admin.Status) bool {
			return s.Master != nil && s.Cache != nil && len(s.Cache.InSync) == 1 && s.Cache.InSync[0] == "b"
		})
		do("a", fmt.Sprintf("cache put k%d v", round))
		received := stats("b").Counters["bytesReceived"]
		pinged := func() bool { return stats("b").Counters["bytesReceived"] > received+500 }
		lab.Wait(t, "some pings", time.Minute, pinged)
		if programs[0] == now {
			lab.Wait(t, "a new commit point", time.Minute, func() bool { return note() != before })
		}
		for _, name := range []string{"a", "b"} {
			s := stats(name)
			if s.Caches[0].Entries != round+1 || s.Counters["snapshots"]+s.Counters["resyncs"] > 0 || s.Lost != "" {
				t.Errorf("round %d: %s has lost entries, or a copy was replaced: %+v", round, name, s)
			}
			lab.Wait(t, "gossip", time.Minute, func() bool { return stats(name).Members == 2 })
			do(name, "cache verify")
		}
		for _, i := range []*lab.Instance{a, b} {
			i.Signal(syscall.SIGTERM)
			i.Exit(time.Minute)
		}
	}
}
