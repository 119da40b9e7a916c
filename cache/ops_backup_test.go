package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// interruptedBuffer calls a function before its first write.
type interruptedBuffer struct {
	bytes.Buffer
	first func()
}

func (b *interruptedBuffer) Write(p []byte) (int, error) {
	if b.Len() == 0 {
		b.first()
	}
	return b.Buffer.Write(p)
}

// A backup and an export have the entries as they were at the start, although all of them are overwritten meanwhile.
func TestBackupIsOfOnePosition(t *testing.T) {
	const restoredEpoch = 77 // restoreBackup chooses this epoch.
	system.MostlyWaits(t)
	master := openCache(t, withDefaultMemory, func(cfg *Config) { cfg.Cluster = "former" })
	master.promote(1)

	// fill writes the keys 8 down to 0, each with a large value that repeats the letter.
	fill := func(letter string) {
		for n := range 9 {
			master.put(fmt.Sprint(8-n), strings.Repeat(letter, MaxValue))
		}
	}
	fill("a")
	want := master.contents()

	// The entries change as soon as the backup writes its first bytes.
	file := &interruptedBuffer{first: func() { fill("b"); master.put("late", "b") }}
	if err := master.Backup(t.Context(), file, 0); err != nil {
		t.Fatal(err)
	}

	// The restore fails with the least memory, and succeeds with the default.
	cfg := Config{Cluster: "test", Dir: t.TempDir(), MaxBytes: lowestMaxBytes}
	if err := restoreBackup(file.Bytes(), cfg); !strings.Contains(fmt.Sprint(err), "max.bytes") {
		t.Errorf("restore with too little memory = %v, want an error that names max.bytes", err)
	}
	cfg.MaxBytes = 0
	if err := restoreBackup(file.Bytes(), cfg); err != nil {
		t.Fatal(err)
	}

	restored := openCache(t, withDefaultMemory, durableIn(cfg.Dir))
	isEqual := maps.Equal(restored.contents(), want)
	if !isEqual || restored.Pos().Epoch != restoredEpoch || !restored.Integrity().Intact {
		t.Errorf("equal = %v at %v with %+v, want an equal and intact copy in epoch %d",
			isEqual, restored.Pos(), restored.Integrity(), restoredEpoch)
	}

	// The export still shows each key with the letter b, although its callback writes c.
	var got string
	master.Export("", func(_ string, e *Entry) bool {
		fill("c")
		got += e.Key + string(e.Value[:1])
		return true
	})
	if want := "8b7b6b5b4b3b2b1b0blateb"; got != want {
		t.Errorf("exported %s, want %s", got, want)
	}
}

// While a put is uncommitted, a backup fails without writing anything, and an export has the committed value.
func TestBackupHasOnlyCommittedEntries(t *testing.T) {
	a := openCache(t, byQuorum)
	var file bytes.Buffer
	if err := a.Backup(t.Context(), &file, 0); !errors.Is(err, ErrNotInSync) {
		t.Errorf("Backup without a master = %v, want %v", err, ErrNotInSync)
	}

	a.promote(1)
	a.SetVoters(alone())
	a.put("k", "committed")

	// The master loses its quorum, so the next put stays uncommitted.
	a.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1})
	a.pendingPut("k", "pending")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	if err := a.Backup(ctx, &file, 0); !errors.Is(err, ErrNotInSync) || file.Len() > 0 {
		t.Errorf("Backup without a quorum = %v with %d bytes, want %v and none", err, file.Len(), ErrNotInSync)
	}

	var got string
	a.Export("", func(_ string, e *Entry) bool { got += string(e.Value); return true })
	if got != "committed" {
		t.Errorf("exported %q, want the committed value", got)
	}
}

// FuzzBackup begins with a file of the first format, which all later releases have to restore.
func FuzzBackup(f *testing.F) {
	good, err := os.ReadFile("testdata/format1.backup")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add(append(bytes.Clone(good), 0))
	for at := 0; at < len(good); at += system.Count(5, 1) {
		f.Add(good[:at])
		f.Add(flipBit(good, at))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		dir := t.TempDir()
		err := restoreBackup(file, Config{Cluster: "test", Dir: dir})
		if !bytes.Equal(file, good) {
			if left, _ := os.ReadDir(dir); err == nil || len(left) > 0 {
				t.Fatalf("a damaged file: %v, and %v is left", err, left)
			}
		} else if e := openCache(t, keptIn(dir)).local.tableNamed(DefaultName).peek("k"); e == nil ||
			string(e.value()) != "v" {
			t.Fatalf("the entry is not restored: %v", err)
		}
	})
}

// A slave takes a backup exactly while its status says that it is in sync, whichever of master and slave has a
// synchronous cache.
func TestSlaveInSyncTakesBackups(t *testing.T) {
	asynchronous := func(*Config) {}
	for name, tt := range map[string]struct{ master, slave func(*Config) }{
		"asynchronous":             {asynchronous, asynchronous},
		"synchronous":              {synchronous, synchronous},
		"only the master waits":    {synchronous, asynchronous},
		"only the slave would":     {asynchronous, synchronous},
		"a slave without the role": {asynchronous, func(cfg *Config) { cfg.Follower = true }},
	} {
		runSimulated(t, name, func(t *testing.T, sim *simulation) {
			master, slave := sim.start("a", tt.master), sim.start("b", tt.slave)
			wantInSync := func(inSync bool, when string) {
				t.Helper()
				err := slave.Backup(t.Context(), io.Discard, 0)
				if got := slave.Status().Following.InStep; got != inSync || (err == nil) != inSync {
					t.Errorf("%s in sync = %v and Backup = %v, want both to show in sync = %v", when, got, err, inSync)
				}
			}

			master.promote(1)
			master.put("k", "v")
			wantInSync(false, "before it connects")

			master.lead(1, slave)
			if slave.rule.somePutsWait {
				await(t, "the master's confirmation", func() bool { return slave.Status().Following.InStep })
			}
			wantInSync(true, "when the master lists it,")

			master.stop()
			await(t, "the end of the stream", func() bool { return !slave.Status().Following.Connected })
			wantInSync(false, "without its master")
		})
	}
}

// exported returns the entries that Export passes to its callback, each as cache/key=value.
func (i *instance) exported(name string) (all []string) {
	i.Export(name, func(cache string, e *Entry) bool {
		all = append(all, cache+"/"+e.Key+"="+string(e.Value))
		return true
	})
	return all
}

func TestMasterWithoutALeaseTakesNoBackup(t *testing.T) {
	a := comparingRig(t)
	a.cfg.Lease = func() time.Duration { return 0 }
	if err := a.Backup(t.Context(), io.Discard, 0); !errors.Is(err, ErrNotInSync) {
		t.Errorf("error = %v, want %v", err, ErrNotInSync)
	}
}

// A backup waits until the last record of its view is committed. A record with that number from another term does not
// count, so the wait times out. It fails at once if the master steps down.
func TestBackupWithAQuorumNeedsTheCommitOfItsOwnLastRecord(t *testing.T) {
	for name, c := range map[string]struct {
		change func(a *instance, view *pointInTimeView)
		err    error
		took   time.Duration
	}{
		"committed": {func(*instance, *pointInTimeView) {}, nil, 0},
		"another master's record has that number": {
			func(_ *instance, view *pointInTimeView) { view.term.Instance = InstanceID{9} },
			ErrNotInSync, backupCommitTimeout,
		},
		"the master has stepped down before the commit": {
			func(a *instance, view *pointInTimeView) {
				view.lastRecord++
				a.Release()
			},
			ErrNotInSync, 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := openCache(t, withLogOfOneMiB, byQuorum)
				a.SetVoters(alone())
				a.promote(1)
				view := a.openView()
				defer view.close()

				c.change(a, view)
				began := time.Now()
				err := view.awaitCommit(t.Context())
				if took := time.Since(began).Round(time.Second); !errors.Is(err, c.err) || took != c.took {
					t.Errorf("error = %v after %v, want %v after %v", err, took, c.err, c.took)
				}
			})
		})
	}
}

// The cache has one entry of the size of a log segment, and two small ones.
func TestBackupFillsEachFrameUpToASegment(t *testing.T) {
	a := openCache(t, withLogOfOneMiB)
	a.promote(1)
	a.writeSegments(1)
	a.write("v", asFinished, "a", "b")

	var file bytes.Buffer
	a.must(a.Backup(t.Context(), &file, 0))
	reader, err := NewBackupReader(&file)
	a.must(err)

	var sizes []int
	a.must(reader.eachSnapshot(func(body []byte) error {
		sizes = append(sizes, len(body))
		return nil
	}))
	small := len(snapshotEntryBytes(1, recordOfPut("a", "v")))
	if len(sizes) != 2 || sizes[0] < oplog.SegmentSize || sizes[1] != 2*small {
		t.Errorf("sizes of the frames = %v, want one for the large entry and one for both small ones", sizes)
	}
}

func TestBackupStopsAtTheFirstErrorOfItsWriter(t *testing.T) {
	a := comparingRig(t)
	a.write("v", asFinished, "last")
	view := a.openView()
	defer view.close()

	reader, writer := io.Pipe()
	_ = reader.CloseWithError(errBrokenDisk)
	wantErrorText(t, view.writeBackup(writer, BackupHeader{}), errBrokenDisk.Error())

	// A backup clears each entry of its view when it has processed it.
	if view.tables[0].entries[1] == nil {
		t.Error("the backup has gone on to the last entry")
	}
}

func TestExportListsFinishedEntriesThenPartsThenTheOthersInFlight(t *testing.T) {
	a := openCache(t, withLogOfOneMiB)
	a.promote(1)
	a.write("v", asInFlight, "run", cachetypes.PartPrefix+"page")
	a.write("v", asFinished, "finished")

	var got []string
	a.Export("", func(_ string, e *Entry) bool {
		got = append(got, e.Key)
		return true
	})
	if want := []string{"finished", cachetypes.PartPrefix + "page", "run"}; !slices.Equal(got, want) {
		t.Errorf("keys = %q, want %q", got, want)
	}
}

func TestExportEndsWhenItsCallbackReturnsFalse(t *testing.T) {
	a := comparingRig(t)
	a.write("v", asFinished, "second")

	calls := 0
	a.Export("", func(string, *Entry) bool {
		calls++
		return false
	})
	if calls != 1 {
		t.Errorf("the callback ran %d times, want once", calls)
	}
}

func TestExportSelectsCachesByNameAndNeverTheInternalOne(t *testing.T) {
	for name, want := range map[string]string{"": "a/k=v b/k=v", "b": "b/k=v", "internal": ""} {
		t.Run("cache="+name, func(t *testing.T) {
			a := openCache(t, withLogOfOneMiB, asMaps(evictWhenFull), func(cfg *Config) {
				cfg.Caches = []Spec{{Name: "a"}, {Name: "b"}, {Name: "internal"}}
				cfg.Maps.Internal = "internal"
			})
			a.promote(1)
			for _, spec := range a.cfg.Caches {
				named, err := a.Named(spec.Name)
				a.must(err)
				a.must(named.Put(t.Context(), "k", []byte("v")))
			}

			if got := strings.Join(a.exported(name), " "); got != want {
				t.Errorf("export of %q = %q, want %q", name, got, want)
			}
		})
	}
}

func TestExportOmitsExpiredEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openCache(t, withLogOfOneMiB, func(cfg *Config) {
			cfg.Caches = []Spec{{Name: DefaultName, TimeToLive: time.Hour}}
		})
		a.promote(1)
		a.write("v", asFinished, "k")

		time.Sleep(2 * time.Hour)
		if got := a.exported(""); len(got) > 0 {
			t.Errorf("export = %q, want nothing", got)
		}
	})
}

// The committed entry first=1 has two uncommitted updates, so an export has the value 1. It omits that saved value once
// the log has reassigned the cache's index.
func TestExportHasOnlyTheCommittedVersionOfAKeyInACacheThatStillExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := savedMaster(t, withDurableCommits)
		for _, value := range []string{"2", "3"} {
			_, err := a.named().BeginPut(t.Context(), "first", []byte(value), asFinished)
			a.must(err)
		}
		if got, want := a.exported(""), []string{DefaultName + "/first=1"}; !slices.Equal(got, want) {
			t.Errorf("export = %q, want %q", got, want)
		}

		a.must(a.local.declare(0, "successor", false))
		if got := a.exported(""); len(got) > 0 {
			t.Errorf("export after another cache has taken the index = %q, want nothing", got)
		}
	})
}
