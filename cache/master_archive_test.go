package cache

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

const (
	largeMessages    = 50
	largeMessageSize = 100 << 10
)

// withLargeMessages returns a master and its default table, which has finished messages that a promise covers. The
// archive keeps each one whole. The master does not run, so the test evicts by itself.
func withLargeMessages(t *testing.T) (*instance, *table) {
	t.Helper()
	a := openCache(t, withDefaultMemory, evicting)
	a.cfg.Format.WorkflowOf = func([]byte) []byte { return []byte("orders") }
	messages := a.local.tableNamed(DefaultName)
	messages.workflowShares.workflowOf = a.cfg.Format.WorkflowOf
	a.setSummarize(func(value []byte) (archive.Item, bool) {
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

	// The limit does not count the first entry, and the last one exceeds it.
	const want = 1 + maxArchiveBytes/largeMessageSize + 1
	if got := len(a.collectSegments(messages, oldest, a.remainsOf(messages, oldest))); got != want {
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

// newSteppedArchiver returns a master that remembers the workflow "orders" for an hour. Its messages have the form
// "workflow id outcome", and nothing has to remain of one without an outcome.
func newSteppedArchiver(t *testing.T) *instance {
	t.Helper()
	m := newSteppedMaster(t, func(cfg *Config) {
		cfg.Caches = append(cfg.Caches, Spec{Name: "other", Eternal: true})
		cfg.Format.WorkflowOf = func(value []byte) []byte {
			workflow, _, _ := bytes.Cut(value, []byte(" "))
			return workflow
		}
	})

	m.setSummarize(func(value []byte) (archive.Item, bool) {
		words := strings.Fields(string(value))
		item := archive.Item{Workflow: words[0], Hash: archive.HashOf(words[1], "")}
		if len(words) > 2 {
			item.Outcome = []byte(words[2])
		}
		return item, true
	})

	if err := m.Archive().Promise("orders", time.Hour, 0); err != nil {
		t.Fatal(err)
	}
	return m
}

// finishMessage writes a finished message under its id.
func (i *instance) finishMessage(workflow, id, outcome string) {
	i.t.Helper()
	i.put(id, workflow+" "+id+" "+outcome)
}

// archiveMessage does what precedes the eviction of a message, and returns the flags for that.
func (i *instance) archiveMessage(id string) uint8 {
	return i.archiveBeforeRemoval(i.defaultTable(), i.defaultTable().peek(id))
}

func (i *instance) isArchived(id string) bool { return len(i.Archive().Find(id)) > 0 }

// loggedLoss returns the note that says which ids of the workflow "orders" were dropped too early, or "".
func (i *instance) loggedLoss() string {
	e, _ := i.cacheNamed(archive.Name).Get("forgot/orders")
	return string(e.Value)
}

// The master has promised to remember the ids of "orders" for an hour, and other workflows get seven days. Before an
// eviction it archives a message, if that is younger and has an outcome.
func TestMessageIsArchivedOnlyWhileItsIDIsNeeded(t *testing.T) {
	const declared = oplog.FlagKnowsArchive | oplog.FlagDeclared

	for name, c := range map[string]struct {
		workflow, outcome string
		writtenAfter, age time.Duration
		flags             uint8
		archived          bool
	}{
		"promised":         {workflow: "orders", outcome: "ok", flags: declared, archived: true},
		"by default":       {workflow: "mails", outcome: "ok", age: 167 * time.Hour, flags: declared, archived: true},
		"after seven days": {workflow: "mails", outcome: "ok", age: 168 * time.Hour, flags: declared},
		"the time is over": {workflow: "orders", outcome: "ok", age: time.Hour, flags: declared},
		"nothing to keep":  {workflow: "orders", flags: declared},
		"rewritten long after the promise": {
			workflow: "orders", outcome: "ok", writtenAfter: 30 * time.Minute, flags: declared, archived: true,
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedArchiver(t)
			time.Sleep(c.writtenAfter)
			m.finishMessage(c.workflow, "id", c.outcome)
			time.Sleep(c.age)

			flags := m.archiveMessage("id")
			if got := m.isArchived("id"); flags != c.flags || got != c.archived {
				t.Errorf("flags = %d, archived = %v, want %d and %v", flags, got, c.flags, c.archived)
			}
		})
	}
}

func TestFirstEvictionCreatesTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedArchiver(t)
		m.local.discardTable(m.local.archive)
		m.finishMessage("mails", "id", "ok")

		m.archiveMessage("id")
		if !m.isArchived("id") {
			t.Error("the message is not archived")
		}
	})
}

// A segment must not prolong an id by sharing its time with a later message, nor the other way round.
func TestExpiryFreesAnIDThatIsRememberedByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedArchiver(t)
		m.defaultTable().spec.Eternal = false
		m.defaultTable().spec.TimeToLive = 10 * time.Minute

		m.finishMessage("orders", "promised", "ok")
		m.finishMessage("mails", "early", "ok")
		time.Sleep(5 * time.Minute)
		m.finishMessage("mails", "late", "ok")

		for id, want := range map[string]time.Duration{
			"promised": 55 * time.Minute,
			"early":    5 * time.Minute,
			"late":     10 * time.Minute,
		} {
			m.evict(m.defaultTable(), m.defaultTable().peek(id))
			segment := m.local.archive.segmentsWith(archive.HashOf(id, ""))[0]
			if got := age(m.now(), m.local.archive.expiresAt(segment)); got != want {
				t.Errorf("%s is remembered for another %v, want %v", id, got, want)
			}
		}
	})
}

func TestIDsWithoutAPromiseAreEvictedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedArchiver(t)
		for _, message := range [][2]string{{"orders", "a"}, {"mails", "b"}, {"orders", "c"}, {"mails", "d"}} {
			m.finishMessage(message[0], message[1], "ok")
			m.evict(m.defaultTable(), m.defaultTable().peek(message[1]))
		}

		for _, want := range []string{"b", "d", "a"} {
			m.evict(m.local.archive, m.local.archive.segmentToEvict())
			if m.isArchived(want) {
				t.Fatalf("the archive has evicted another id than %q", want)
			}
		}

		mails := m.Archive().Status()[0]
		if advice := mails.Advice(); !strings.Contains(advice, "168h0m0s, but memory ran out") {
			t.Errorf("the advice about %s = %q, want that the default was cut short", mails.Workflow, advice)
		}
	})
}

func TestArchivingNeedsASummarizerAndAMasterThatWrites(t *testing.T) {
	for name, change := range map[string]func(*instance){
		"no summarizer": func(m *instance) { m.setSummarize(nil) },
		"sealed":        func(m *instance) { m.Seal() },
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedArchiver(t)
			m.finishMessage("orders", "id", "ok")
			change(m)

			if flags := m.archiveMessage("id"); flags != 0 || m.isArchived("id") {
				t.Errorf("flags = %d, archived = %v, want 0 and false", flags, m.isArchived("id"))
			}
		})
	}
}

// A promise covers only the default cache. An entry of another cache is neither archived nor flagged as covered, even
// if it looks like a message of the promised workflow.
func TestEntryOfAnotherCacheIsNeverDeclaredForTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedArchiver(t)
		other := m.local.tableNamed("other")
		other.workflowShares = m.defaultTable().workflowShares // Only the name tells the two caches apart.
		m.putWithoutLimits(other, "id", []byte("orders id ok"), m.now(), asFinished)

		flags := m.archiveBeforeRemoval(other, other.peek("id"))
		if flags != oplog.FlagKnowsArchive || m.isArchived("id") {
			t.Errorf("flags = %d, archived = %v, want %d and false", flags, m.isArchived("id"), oplog.FlagKnowsArchive)
		}
	})
}

func TestMessageThatWasArchivedWithItsNeighbourIsNotDecodedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedArchiver(t)
		m.finishMessage("orders", "first", "ok")
		m.finishMessage("orders", "second", "ok")
		m.archiveMessage("first")

		m.setSummarize(func(value []byte) (archive.Item, bool) {
			t.Errorf("%q is decoded again", value)
			return archive.Item{}, true
		})
		m.archiveMessage("second")
		if !m.isArchived("second") {
			t.Error("the second message is not archived")
		}
	})
}

func TestMessageThatTheArchiveHasIsNotWrittenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedArchiver(t)
		m.finishMessage("orders", "id", "ok")
		m.archiveMessage("id")
		want := m.Pos()

		m.archiveMessage("id")
		if got := m.Pos(); got != want {
			t.Errorf("the log ends at %+v, want %+v", got, want)
		}
	})
}

// The archive has the id of one message. Another message with that id counts as archived only if its workflow, content
// and outcome are the same, and it was not written later.
func TestArchivedIDStandsOnlyForTheSameDeliveryOfNoLaterTime(t *testing.T) {
	for name, c := range map[string]struct {
		workflow, content, outcome string
		later                      int64
		want                       bool
	}{
		"the same":         {workflow: "orders", outcome: "ok", want: true},
		"another workflow": {workflow: "mails", outcome: "ok"},
		"another content":  {workflow: "orders", content: "changed", outcome: "ok"},
		"another outcome":  {workflow: "orders", outcome: "failed"},
		"written later":    {workflow: "orders", outcome: "ok", later: 1},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedArchiver(t)
			m.finishMessage("orders", "id", "ok")
			m.archiveMessage("id")

			item := archive.Item{Workflow: c.workflow, Hash: archive.HashOf("id", c.content)}
			item.Outcome = []byte(c.outcome)
			if got := m.local.archive.hasItem(item, m.now()+c.later); got != c.want {
				t.Errorf("the archive has the item: %v, want %v", got, c.want)
			}
		})
	}
}

// With the message "first", the master archives its neighbours of the same workflow. The search does not reach the
// message "last" if too many others lie between the two.
func TestSearchForNeighboursToArchiveIsBounded(t *testing.T) {
	for name, c := range map[string]struct {
		workflow, outcome string
		between           int
		lastIsArchived    bool
		ids               int
	}{
		"a few of another workflow":  {"mails", "ok", 3, true, 2},
		"many of another workflow":   {"mails", "ok", maxArchiveScan, false, 1},
		"a few with nothing to keep": {"orders", "", maxArchiveSkips - 1, true, 2},
		"many with nothing to keep":  {"orders", "", maxArchiveSkips, false, 1},
		"a full segment":             {"orders", "ok", archive.SegmentHashes, false, archive.SegmentHashes},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedArchiver(t)
			m.finishMessage("orders", "first", "ok")
			for i := range c.between {
				m.finishMessage(c.workflow, fmt.Sprint(i), c.outcome)
			}
			m.finishMessage("orders", "last", "ok")

			m.archiveMessage("first")
			if got := m.isArchived("last"); got != c.lastIsArchived {
				t.Errorf("the last message is archived: %v, want %v", got, c.lastIsArchived)
			}
			if got := m.local.archive.archived.Len(); got != c.ids {
				t.Errorf("the archive has %d ids, want %d", got, c.ids)
			}
		})
	}
}

// A message is archived together with its neighbours. Here one message is the neighbour of two others.
func TestNeighbourIsArchivedOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedArchiver(t)
		m.finishMessage("orders", "first", "ok")
		m.finishMessage("orders", "neighbour", "ok")
		m.archiveMessage("first")

		m.finishMessage("orders", "late", "ok")
		m.archiveMessage("late")
		if got := len(m.Archive().Find("neighbour")); got != 1 {
			t.Errorf("%d segments have the neighbour, want 1", got)
		}
	})
}

// In a plain cache each entry counts as a message, in Records. An entry of a map counts in Others.
func TestArchiveBudgetSeparatesMessagesFromOtherEntries(t *testing.T) {
	size := entryMemory(len("k"), len("v"))

	runInBubble(t, "plain cache", func(t *testing.T) {
		m := newSteppedMaster(t, evicting)
		m.put("k", "v")
		if b := m.archiveBudget(); b.Records != size || b.Others != 0 || b.MapLimit != 0 {
			t.Errorf("the budget is %+v, want %d bytes of records and no maps", b, size)
		}
	})

	runInBubble(t, "maps", func(t *testing.T) {
		m := newSteppedMaster(t, asMaps(evictWhenFull))
		m.put("k", "v")
		reserve := m.sharedMemoryLimit / messageShareDivisor
		if b := m.archiveBudget(); b.Records != 0 || b.Others != size || b.Reserve != reserve {
			t.Errorf("the budget is %+v, want %d bytes of other entries and a reserve of %d", b, size, reserve)
		}
	})
}

func TestArchiveBudgetListsTheMachinesThatKeepACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		peer := func(name string, memoryLimit, witnessLimit int64) func(*hello) {
			return func(h *hello) {
				h.name = name
				h.memoryLimit = memoryLimit
				h.witnessLimit = witnessLimit
			}
		}
		m.connectSlave(1, peer("slave", 100, 0))
		m.connectSlave(2, peer("witness", 0, 200))
		m.connectSlave(3, peer("unlimited", 0, 0))
		m.connectAs(connNewMaster, 4, peer("puller", 300, 0))

		want := map[string]int64{"master": m.cfg.entryMemoryLimit(), "slave": 100, "witness": 200}
		if got := m.archiveBudgetOfMachines().Machines; !maps.Equal(got, want) {
			t.Errorf("the machines are %v, want %v", got, want)
		}
	})
}

// The archive has one segment, with one id. If the archive exceeds a limit, a master that writes evicts the segment,
// and logs the cause of that loss. An empty cause means that the segment stays.
func TestSegmentIsEvictedAndItsLossLoggedIfTheArchiveIsTooLarge(t *testing.T) {
	shrinkMemory := func(m *instance) { m.smallestMemoryLimit = 1 }

	// Two million real entries would take too long, so only their counts are raised.
	addManyEntries := func(m *instance) {
		m.local.archive.slots.usedCount += archive.MaxSegments
		m.local.archive.messages.finishedCount += archive.MaxSegments
	}

	for name, c := range map[string]struct {
		change func(*instance)
		cause  archive.Cause
	}{
		"it fits":          {func(*instance) {}, ""},
		"too much memory":  {shrinkMemory, archive.NoMemory},
		"too many entries": {addManyEntries, archive.TooManySegments},
		"sealed":           {func(m *instance) { shrinkMemory(m); m.Seal() }, ""},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedArchiver(t)
			m.finishMessage("orders", "id", "ok")
			m.archiveMessage("id")
			c.change(m)

			evicts := c.cause != ""
			if more := m.evictToLimits(m.defaultTable()); more != evicts || m.isArchived("id") == evicts {
				t.Fatalf("more = %v, archived = %v, want %v and %v", more, m.isArchived("id"), evicts, !evicts)
			}
			if got := m.loggedLoss(); (got != "") != evicts || !strings.Contains(got, string(c.cause)) {
				t.Errorf("the logged loss is %q, want the cause %q", got, c.cause)
			}

			if m.evictSegment() {
				t.Error("the notes of the archive are evicted too")
			}
		})
	}
}

// A copy has noted that it dropped an id before the promised time. The next round of expiry writes that loss to the
// log, if the instance can write to the archive.
func TestNotedLossIsLoggedOnlyByAMasterThatHasDeclaredTheArchive(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*instance)
		want   bool
	}{
		"master":     {func(*instance) {}, true},
		"slave":      {func(m *instance) { m.Release() }, false},
		"undeclared": {func(m *instance) { m.local.archive.declaredInLog = false }, false},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedArchiver(t)
			m.finishMessage("orders", "id", "ok")
			m.local.noteDropped(m.defaultTable(), m.defaultTable().peek("id"), archive.NoMemory, "")
			c.change(m)

			m.expireBatch(m.local.archive)
			if got := m.loggedLoss(); (got != "") != c.want {
				t.Errorf("the logged loss is %q, want one: %v", got, c.want)
			}
		})
	}
}

// The removal of a promise changes when the archive's entries expire. With evictionBatchSize entries, that work takes
// two batches.
func TestLargeArchiveIsRescheduledInSeveralBatchesAfterAPromiseIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedArchiver(t)
		for i := range evictionBatchSize {
			m.putWithoutLimits(m.local.archive, fmt.Sprint("note/", i), nil, m.now(), asFinished)
		}
		if err := m.cacheNamed(archive.Name).Remove(t.Context(), "remember/1h0m0s/orders"); err != nil {
			t.Fatal(err)
		}

		for batch, want := range []bool{false, true} {
			if done := m.expireBatch(m.local.archive); done != want {
				t.Errorf("batch %d is the last one: %v, want %v", batch, done, want)
			}
		}
	})
}

// setSummarize replaces Format.Summarize while the cache runs.
func (c *Cache) setSummarize(summarize func(value []byte) (archive.Item, bool)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cfg.Format.Summarize = summarize
}
