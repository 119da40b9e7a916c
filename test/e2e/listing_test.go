//go:build linux

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// BenchmarkListing measures the subcommands that inspect a large cache, half of which are finished runs. It reports the
// time of a call, the master's processor time for it, and the greatest memory of the command. Run it with
// -benchtime=20x.
func BenchmarkListing(b *testing.B) {
	c := lab.New(b, "failover.cache.max.entries=1000000", "failover.cache.max.bytes=1G", "failover.cache.persist=false")
	master, stored := c.Settled(30*time.Second, c.Start("a")), 0
	for _, size := range []int{100_000, 1_000_000} {
		importMessages(b, c, stored, size)
		stored = size
		before := lab.CPU(master.PID)
		c.Do("messages", "ls")
		b.Logf("%d messages: the first list, which reads all new ones, costs the master %v", size,
			lab.CPU(master.PID)-before)
		for _, args := range []string{
			"messages show o-1", "messages show o-2", "messages ls", "messages ls --state failed",
			"messages ls --limit 2000", "messages ls --limit 2000 -o json", "messages ls --limit 2000 -o yaml",
			"messages workflows", "cache ls", "cache ls --prefix o-77",
		} {
			b.Run(fmt.Sprint(size, "/", args), func(b *testing.B) { measureCommand(b, c, master.PID, args) })
		}
	}
}

func measureCommand(b *testing.B, c *lab.Cluster, master int, args string) {
	before, usage := lab.CPU(master), syscall.Rusage{}
	for b.Loop() {
		cmd := exec.Command(lab.Binary(), append(strings.Fields(args), "--socket", c.Socket("a"))...)
		if err := cmd.Run(); err != nil {
			b.Fatal(err)
		}
		// Linux counts at least the memory that this process had when it started the command.
		usage.Maxrss = max(usage.Maxrss, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
	}
	b.ReportMetric((lab.CPU(master)-before).Seconds()*1000/float64(b.N), "master-ms/op")
	b.ReportMetric(float64(usage.Maxrss)/1024, "MiB")
}

// importMessages stores the finished messages with the numbers from first up to end. The even ones are runs, and one in
// a thousand has failed.
func importMessages(b *testing.B, c *lab.Cluster, first, end int) {
	client := adminclient.New(c.Socket("a"))
	var lines bytes.Buffer
	for n := first; n < end; n++ {
		now := time.Now().UnixMilli()
		m := mirror.Message{ID: fmt.Sprint("o-", n), Workflow: "orders", Step: "ship", State: mirror.Done, Updated: now}
		if n%2 == 0 {
			m.ID = codec.RunPrefix + "orders/" + m.ID
			m.Payload = fmt.Appendf(nil, `{"flow":1,"state":"done","created":%d}`+"\n", now)
		} else if n%1000 == 1 {
			m.State, m.Error = mirror.Failed, "card declined"
		}
		value, err := m.MarshalBinary()
		line := cacheentry.NewCacheLine(admin.DefaultCache, &cache.Entry{Key: m.ID, Value: value})
		if err = errors.Join(err, json.NewEncoder(&lines).Encode(line)); err == nil && (lines.Len() > 1<<19 ||
			n == end-1) {
			_, err = client.CacheImport(b.Context(), "", lines.Bytes(), time.Minute)
			lines.Reset()
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
