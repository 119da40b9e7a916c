package cache

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// withOrdersWorkflow makes each value a message of the workflow "orders", so that promises are possible.
func withOrdersWorkflow(cfg *Config) {
	cfg.Format.WorkflowOf = func([]byte) []byte { return []byte("orders") }
}

// importArchivedIDs writes a segment with these ids to the archive, as an import does.
func (i *instance) importArchivedIDs(workflow string, ids ...string) {
	i.t.Helper()
	var hashes []archive.Hash
	for _, id := range ids {
		hashes = append(hashes, archive.HashOf(id, ""))
	}
	segment := archive.Segment{Keep: time.Hour.Milliseconds(), Workflow: []byte(workflow), Outcome: []byte("done")}
	value := segment.Encode(hashes)

	i.Archive().Create()
	wantCallResult(i.t, "Put", i.cacheNamed(archive.Name).Put(i.t.Context(), archive.SegmentKey(value), value), nil)
}

// wantArchivedIn checks for which workflows the archive remembers an id.
func (i *instance) wantArchivedIn(id string, want ...string) {
	i.t.Helper()
	var got []string
	for _, item := range i.Archive().Find(id) {
		got = append(got, item.Workflow)
	}
	wantKeysInAnyOrder(i.t, "the workflows of "+id, got, want...)
}

func TestOnlyAMasterCreatesTheArchiveAndOnlyOnce(t *testing.T) {
	a := openCache(t)
	a.Archive().Create()
	wantKeysInAnyOrder(t, "Names on a slave", a.Names(), DefaultName)

	a.promote(1)
	a.Archive().Create()
	wantKeysInAnyOrder(t, "Names on the master", a.Names(), DefaultName, archive.Name)

	created := a.Pos()
	a.Archive().Create()
	if got := a.Pos(); got != created {
		t.Errorf("position after a second Create = %v, want %v", got, created)
	}
}

func TestMissingOrEmptyArchiveRemembersNothing(t *testing.T) {
	for _, exists := range []bool{false, true} {
		a := openMaster(t)
		if exists {
			a.Archive().Create()
		}

		a.wantArchivedIn("1")
		wantCallResult(t, "Remove", a.Archive().Remove("orders", "1"), nil)
		if got := a.Archive().Status(); len(got) > 0 {
			t.Errorf("Status = %+v, want none", got)
		}
	}
}

func TestPromiseSaysWhyThereCanBeNoArchive(t *testing.T) {
	caches := func(names ...string) func(*Config) {
		return func(cfg *Config) {
			for _, name := range names {
				cfg.Caches = append(cfg.Caches, Spec{Name: name})
			}
		}
	}
	allIndexes := []string{DefaultName}
	for len(allIndexes) < MaxCaches {
		allIndexes = append(allIndexes, fmt.Sprint(len(allIndexes)))
	}

	for _, tt := range []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"without the default cache", caches("other"), "needs the default cache"},
		{"without WorkflowOf", func(cfg *Config) { cfg.Format.WorkflowOf = nil }, "Config.Format"},
		{"if its name is taken", caches(DefaultName, archive.Name), "rename that cache"},
		{"at the limit of caches", caches(allIndexes...), "needs a cache of its own"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := openMaster(t, withOrdersWorkflow, tt.change)

			err := a.Archive().Promise("orders", time.Hour, 0)
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("Promise %s = %v, want an error with %q", tt.name, err, tt.want)
			}
		})
	}
}

// A promise says for how long a workflow's ids are remembered. On a slave, or with a duration of 0, the call succeeds
// but does not add the archive to the caches.
func TestPromiseCreatesNoArchiveOnASlaveOrWithoutATime(t *testing.T) {
	a := openCache(t, withOrdersWorkflow)
	wantCallResult(t, "Promise on a slave", a.Archive().Promise("orders", time.Hour, 0), nil)
	wantKeysInAnyOrder(t, "Names on a slave", a.Names(), DefaultName)

	a.promote(1)
	wantCallResult(t, "Promise without a time", a.Archive().Promise("orders", 0, 0), nil)
	wantKeysInAnyOrder(t, "Names on the master", a.Names(), DefaultName)
}

// A promise to remember ids for an hour is renewed after 50 minutes, by a call with a duration of 0. It therefore still
// applies after 100 minutes.
func TestPromiseWithoutATimeRenewsTheLatestOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, withOrdersWorkflow)
		wantCallResult(t, "Promise", a.Archive().Promise("orders", time.Hour, 0), nil)

		time.Sleep(50 * time.Minute)
		wantCallResult(t, "Promise without a time", a.Archive().Promise("orders", 0, 0), nil)

		time.Sleep(50 * time.Minute)
		if got := a.Archive().Status(); len(got) != 1 || got[0].Promised != time.Hour {
			t.Errorf("Status = %+v, want a promise of an hour", got)
		}
	})
}

// A workflow promises to remember its ids for 1, 2 and so on up to 9 hours. The archive keeps only eight promises, so
// that of 9 hours replaces that of 8.
func TestLongerPromiseReplacesTheLongestAtTheLimitOfPromises(t *testing.T) {
	const limit = 8
	a := openMaster(t, withOrdersWorkflow)
	for hours := range time.Duration(limit + 1) {
		wantCallResult(t, "Promise", a.Archive().Promise("orders", (hours+1)*time.Hour, 0), nil)
	}

	keys := a.cacheNamed(archive.Name).KeysWithPrefix("")
	hasEightHours := slices.ContainsFunc(keys, func(key string) bool { return strings.Contains(key, "8h") })
	if len(keys) != limit || hasEightHours {
		t.Errorf("keys of the archive = %q, want %d promises without that of 8 hours", keys, limit)
	}
}

func TestArchiveRemovesOneIDOfOneWorkflow(t *testing.T) {
	a := openMaster(t)
	a.importArchivedIDs("orders", "1", "2")
	a.importArchivedIDs("refunds", "1")

	wantCallResult(t, "Remove", a.Archive().Remove("orders", "1"), nil)
	a.wantArchivedIn("1", "refunds")
	a.wantArchivedIn("2", "orders")
}

func TestOnlyAMasterRemovesAnIDFromTheArchive(t *testing.T) {
	a := openMaster(t)
	a.importArchivedIDs("orders", "1")
	a.Release()

	wantCallResult(t, "Remove", a.Archive().Remove("orders", "1"), ErrNotMaster)
	a.wantArchivedIn("1", "orders")
}

// A workflow finishes more messages than the archive can remember for a day. Only the master reports the coming
// shortage, because a slave does not know how much memory its peers have.
func TestOnlyAMasterForecastsThatTheArchiveRunsOutOfMemory(t *testing.T) {
	const messagesPerMinute = 1_000_000
	synctest.Test(t, func(t *testing.T) {
		a := openMaster(t, withOrdersWorkflow)
		for range 100 {
			wantCallResult(t, "Promise", a.Archive().Promise("orders", 24*time.Hour, messagesPerMinute), nil)
			time.Sleep(time.Minute)
		}

		if got := a.Archive().Status(); len(got) != 1 || got[0].Shortage == nil {
			t.Errorf("Status on the master = %+v, want a shortage", got)
		}

		a.Release()
		if got := a.Archive().Status(); len(got) != 1 || got[0].Shortage != nil {
			t.Errorf("Status on a former master = %+v, want no shortage", got)
		}
	})
}

// A resumed snapshot leaves the archive's table without an index, if its new sender has no archive.
func TestMasterDeclaresAnArchiveThatItsLogLacks(t *testing.T) {
	a := openMaster(t, withOrdersWorkflow)
	a.Archive().Create()
	a.local.archive.declaredInLog = false
	a.local.tablesByIndex = a.local.tablesByIndex[:1]

	// The promise declares the archive again. Without that, the removal would fail.
	wantCallResult(t, "Promise", a.Archive().Promise("orders", time.Hour, 0), nil)
	wantCallResult(t, "Remove from the archive", a.cacheNamed(archive.Name).Remove(t.Context(), "k"), nil)
}
