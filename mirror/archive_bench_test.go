package mirror

import (
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

var archivedIDs = flag.String("ids", "0,1000000,10000000", "the numbers of messages for BenchmarkArchive")

// BenchmarkArchive delivers messages to a master that keeps 1,000 records, and measures the heap, a restart, the copy
// to a new slave, and the time from that slave's election to the end of its first delivery. The network and the files
// are in memory. Run it with -benchtime=1x.
func BenchmarkArchive(b *testing.B) {
	for text := range strings.SplitSeq(*archivedIDs, ",") {
		ids, err := strconv.Atoi(text)
		succeeds(b, err)
		b.Run("ids="+text, func(b *testing.B) {
			for b.Loop() {
				measureArchive(b, ids)
			}
		})
	}
}

func measureArchive(b *testing.B, ids int) {
	timed := func(unit string, do func()) {
		began := time.Now()
		do()
		b.ReportMetric(time.Since(began).Seconds()*1e3, unit)
	}

	c := newTinyCluster(b, func(cfg *cache.Config) { cfg.Caches[0].MaxEntries = 1000 })
	master := c.elect(c.start("a"))
	master.flood(orderFor(0, "fills the records and the log "), 20_000)
	before := liveHeap()
	master.wantRuns(orderFor(72*time.Hour, "o-"), ids, ids)

	if ids > 0 {
		b.ReportMetric((liveHeap()-before)/float64(ids), "heap-B/id")
	}
	master.stop()
	timed("restart-ms", func() { master = c.elect(c.start("a")) })
	slave := c.start("b")

	timed("copy-ms", func() {
		for c.follow(master); slave.Pos() != master.Pos(); {
			time.Sleep(time.Millisecond)
		}
	})

	master.stop()
	timed("takeover-ms", func() { c.elect(slave).wantRuns(orderFor(72*time.Hour, "first"), 1, 1) })
	for i := 0; i < ids; i += 97 {
		if slave.deliver(orderFor(0, fmt.Sprint("o-", i))).State != ledger.AnswerCompleted {
			b.Fatalf("the message %d is forgotten", i)
		}
	}
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the first one leaves the pools
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// BenchmarkArchiveWithRefunds measures the mean heap for an id if some orders are refunded, and so keep their effects.
func BenchmarkArchiveWithRefunds(b *testing.B) {
	const ids = 200_000
	undo := append([]call.Call{&call.Undo{Name: "refund"}}, completedEffect("refund", "", nil)...)
	refusal := completedEffect("ship", "", nil)
	refusal[1] = &call.EffectEnd{Name: "ship", Outcome: call.Permanent, Error: "sold out"}

	for _, percent := range []int{1, 10, 50} {
		b.Run(fmt.Sprint("percent=", percent), func(b *testing.B) {
			for b.Loop() {
				c := newTinyCluster(b, func(cfg *cache.Config) { cfg.Caches[0].MaxEntries = 1000 })
				master := c.elect(c.start("a"))
				master.flood(orderFor(0, "fills the records and the log "), 20_000)
				before := liveHeap()

				for i := range ids {
					calls := []call.Call{endsDone}
					if i%100 < percent {
						charge := completedEffect("charge", "", fmt.Appendf(nil, `"receipt-%026d"`, i))
						calls = append(slices.Concat(charge, refusal, undo), endsForGood)
					}
					master.deliver(orderFor(72*time.Hour, fmt.Sprint("o-", i)), calls...)
				}
				b.ReportMetric((liveHeap()-before)/ids, "heap-B/id")
			}
		})
	}
}
