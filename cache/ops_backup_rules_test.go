package cache

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// exported returns the entries that Export passes to its callback, each as cache/key=value.
func (r *diskRig) exported(name string) (all []string) {
	r.Export(name, func(cache string, e *Entry) bool {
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

func TestBackupWithAQuorumNeedsTheCommitOfItsOwnLastRecord(t *testing.T) {
	for name, c := range map[string]struct {
		change func(a *diskRig, view *pointInTimeView)
		err    error
		took   time.Duration
	}{
		"committed": {func(*diskRig, *pointInTimeView) {}, nil, 0},
		"another master's record has that number": {
			func(_ *diskRig, view *pointInTimeView) { view.term.Instance = InstanceID{9} },
			ErrNotInSync, backupCommitTimeout,
		},
		"the master has stepped down before the commit": {
			func(a *diskRig, view *pointInTimeView) {
				view.lastRecord++
				a.Release()
			},
			ErrNotInSync, 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := openDiskRig(t, "", byQuorum)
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

func TestBackupFillsEachFrameUpToASegment(t *testing.T) {
	a := openDiskRig(t, "")
	a.promote(1)
	a.writeSegments(1)
	a.write("v", false, "a", "b")

	var file bytes.Buffer
	a.check(a.Backup(t.Context(), &file, 0))
	reader, err := NewBackupReader(&file)
	a.check(err)

	var sizes []int
	a.check(reader.eachSnapshot(func(body []byte) error {
		sizes = append(sizes, len(body))
		return nil
	}))
	small := len(madeEntry(1, madePut("a", "v")))
	if len(sizes) != 2 || sizes[0] < oplog.SegmentSize || sizes[1] != 2*small {
		t.Errorf("sizes of the frames = %v, want one for the large entry and one for both small ones", sizes)
	}
}

func TestBackupStopsAtTheFirstErrorOfItsWriter(t *testing.T) {
	a := comparingRig(t)
	a.write("v", false, "last")
	view := a.openView()
	defer view.close()

	reader, writer := io.Pipe()
	_ = reader.CloseWithError(errRigDisk)
	wantRigError(t, view.writeBackup(writer, BackupHeader{}), errRigDisk.Error())
	if view.tables[0].entries[1] == nil {
		t.Error("the backup has gone on to the last entry")
	}
}

func TestExportListsFinishedEntriesThenPartsThenTheOthersInFlight(t *testing.T) {
	a := openDiskRig(t, "")
	a.promote(1)
	a.write("v", true, "run", PartPrefix+"page")
	a.write("v", false, "finished")

	var got []string
	a.Export("", func(_ string, e *Entry) bool {
		got = append(got, e.Key)
		return true
	})
	if want := []string{"finished", PartPrefix + "page", "run"}; !slices.Equal(got, want) {
		t.Errorf("keys = %q, want %q", got, want)
	}
}

func TestExportEndsWhenItsCallbackReturnsFalse(t *testing.T) {
	a := comparingRig(t)
	a.write("v", false, "second")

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
	a := openDiskRig(t, "", asMaps(false), func(cfg *Config) {
		cfg.Caches = []Spec{{Name: "a"}, {Name: "b"}, {Name: "internal"}}
		cfg.Maps.Internal = "internal"
	})
	a.promote(1)
	for _, spec := range a.cfg.Caches {
		named, err := a.Named(spec.Name)
		a.check(err)
		a.check(named.Put(t.Context(), "k", []byte("v")))
	}

	for name, want := range map[string]string{"": "a/k=v b/k=v", "b": "b/k=v", "internal": ""} {
		if got := strings.Join(a.exported(name), " "); got != want {
			t.Errorf("export of %q = %q, want %q", name, got, want)
		}
	}
}

func TestExportOmitsExpiredEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, "", func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, TimeToLive: time.Hour}} })
		a.promote(1)
		a.write("v", false, "k")

		time.Sleep(2 * time.Hour)
		if got := a.exported(""); len(got) > 0 {
			t.Errorf("export = %q, want nothing", got)
		}
	})
}

func TestExportHasOnlyTheCommittedVersionOfAKeyInACacheThatStillExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := savedDiskRig(t, rigDurable)
		for _, value := range []string{"2", "3"} {
			_, err := a.named().BeginPut(t.Context(), "first", []byte(value), false)
			a.check(err)
		}
		if got, want := a.exported(""), []string{DefaultName + "/first=1"}; !slices.Equal(got, want) {
			t.Errorf("export = %q, want %q", got, want)
		}

		a.check(a.local.declare(0, "successor", false))
		if got := a.exported(""); len(got) > 0 {
			t.Errorf("export after another cache has taken the index = %q, want nothing", got)
		}
	})
}
