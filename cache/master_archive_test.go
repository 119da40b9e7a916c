package cache

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/archive"
)

const (
	largeMessages    = 50
	largeMessageSize = 100 << 10
)

// withLargeMessages returns a master and its default table, which has finished messages that a promise covers. The
// archive keeps each one whole. The master does not run, so the test evicts by itself.
func withLargeMessages(t *testing.T) (*instance, *table) {
	t.Helper()
	a := notRun(t, "")
	a.cfg.WorkflowOf = func([]byte) []byte { return []byte("orders") }
	messages := a.local.tableNamed(DefaultName)
	messages.workflowShares.workflowOf = a.cfg.WorkflowOf
	a.Archive().SetSummarizer(func(value []byte) (archive.Item, bool) {
		hash := archive.HashOf(string(value[:8]), "")
		return archive.Item{Workflow: "orders", Hash: hash, Outcome: bytes.Clone(value)}, true
	})

	a.promote(1)
	if err := a.Archive().Promise("orders", time.Hour, largeMessages); err != nil {
		t.Fatal(err)
	}
	for n := range largeMessages {
		a.put(fmt.Sprint("order", n), fmt.Sprintf("%-*d", largeMessageSize, n))
	}
	return a, messages
}

// The cache is locked while it archives the neighbours of an entry, so their size is limited.
func TestArchivingOfNeighboursEndsAfterItsLimitOfBytes(t *testing.T) {
	a, messages := withLargeMessages(t)
	oldest := messages.slots.oldest()
	item, _ := a.summarize(oldest.value())

	// The limit does not count the first entry, and the last one exceeds it.
	const want = 1 + maxArchiveBytes/largeMessageSize + 1
	if got := len(a.collectSegments(messages, oldest, item)); got != want {
		t.Errorf("%d messages are archived together, want %d", got, want)
	}
}

// The caller releases the lock between two batches.
func TestBatchOfEvictionsEndsAfterLargeWritesToTheArchive(t *testing.T) {
	a, messages := withLargeMessages(t)
	messages.spec.MaxEntries = 1

	more := a.evictToLimits(messages)
	if left := messages.len(); !more || left == 1 || left == largeMessages {
		t.Errorf("one batch leaves %d of %d messages, and more = %v, want some evicted and more to do",
			left, largeMessages, more)
	}
}
