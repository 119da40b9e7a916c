package cache

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// dirWithMark returns a directory with a copy that ends at record 11 of epoch 1, and with one more file.
func dirWithMark(t *testing.T, name string, content []byte) string {
	t.Helper()
	dir := madeDir(t, madeCopy(madeLog(11, madePut("a", "1"))))
	write(t, filepath.Join(dir, name), content)
	return dir
}

func rigDowngraded(cfg *Config) { cfg.Downgraded = true }

func TestIntegritySaysThatAnInstanceKeepsNoCopy(t *testing.T) {
	configured := idleCache()
	configured.cfg.NoCopy = true
	short := idleCache()
	short.copyState = copyTooLarge

	for name, c := range map[string]*Cache{"by its configuration": configured, "for lack of memory": short} {
		if !c.Integrity().None {
			t.Errorf("an instance without a copy %s claims to have one", name)
		}
	}
}

func TestIntactFileVouchesOnlyForTheCopyThatItDescribes(t *testing.T) {
	mark := func(durable bool, n uint64) []byte { return positionFile{Durable: durable, Pos: Pos{1, n}}.marshal() }
	for name, c := range map[string]struct {
		file   []byte
		intact bool
		events []string
	}{
		"durable, at the end":         {mark(true, 11), true, nil},
		"durable, before the end":     {mark(true, 10), true, nil},
		"durable, beyond the end":     {mark(true, 12), false, []string{"lacks records"}},
		"not durable, at the end":     {mark(false, 11), true, nil},
		"not durable, before the end": {mark(false, 10), false, nil},
		"not durable, beyond the end": {mark(false, 12), false, nil},
		"damaged":                     {madeDamage(mark(true, 11)), false, []string{"the file intact is damaged"}},
	} {
		t.Run(name, func(t *testing.T) {
			a := openDiskRig(t, dirWithMark(t, intactFileName, c.file), rigDurable)
			a.wantDiskEvents(c.events...)
			if got := a.Integrity().Intact; got != c.intact {
				t.Errorf("intact: %v, want %v", got, c.intact)
			}
		})
	}
}

func TestDowngradedInstanceIsDurableOnceItHasWrittenTheIntactFile(t *testing.T) {
	outdated := positionFile{Durable: true, Pos: Pos{1, 11}}.marshal()
	a := openDiskRig(t, dirWithMark(t, intactFileName, outdated), rigDurable, rigDowngraded)
	if a.Integrity().Durable {
		t.Error("the instance trusts the file that an old release has left")
	}

	a.promote(2)
	a.disk.save(false)
	if !a.Integrity().Durable {
		t.Error("the instance does not trust the file that it has written")
	}
}

func TestDurableCopyWakesItsDiskOnlyWhenItBecomesIntact(t *testing.T) {
	a := openDiskRig(t, t.TempDir(), rigDurable)
	a.becomeIntact()
	select {
	case <-a.disk.wake:
	default:
		t.Error("the disk was not woken to write the file intact")
	}

	a.becomeIntact()
	if len(a.disk.wake) > 0 {
		t.Error("the disk was woken for a copy that was intact already")
	}
}

func TestRemovingAMissingIntactFileSucceeds(t *testing.T) {
	d := disk{dir: t.TempDir()}
	wantRigError(t, d.removeIntactFile(), "")
}

func TestIntactFileIsWrittenWhenDurableOrAtTheStopOfAQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		config        func(*Config)
		last, written bool
	}{
		"durable":                {rigDurable, false, true},
		"a quorum":               {byQuorum, false, false},
		"a quorum, at the stop":  {byQuorum, true, true},
		"no quorum, at the stop": {rigDefaults, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := savedDiskRig(t, c.config)
			a.disk.save(c.last)
			if got := a.hasFile(intactFileName); got != c.written {
				t.Errorf("the file was written: %v, want %v", got, c.written)
			}
		})
	}
}

func TestIntactFileIsNotWrittenWhileAcknowledgedRecordsAreOnlyInMemory(t *testing.T) {
	a := savedDiskRig(t, byQuorum)
	a.written()

	a.check(a.disk.writeIntactFile())
	if a.hasFile(intactFileName) {
		t.Error("the file vouches for a copy that lacks the last record")
	}
}

func TestIntactFileIsNotWrittenAgainForTheSamePosition(t *testing.T) {
	a := savedDiskRig(t, rigDurable)
	a.disk.intactFile = a.readOnly(a.disk.intactFile)

	a.disk.save(false)
	a.wantDiskFault("")
}

func TestIntactFileReplacesALongerDamagedOne(t *testing.T) {
	a := openDiskRig(t, dirWithMark(t, intactFileName, make([]byte, 100)), rigDurable)
	a.promote(2)

	a.disk.save(false)
	if got, ok := a.disk.readPositionFile(intactFileName); !ok || got.Pos != a.Pos() {
		t.Errorf("the file has %v and is valid: %v, want %v", got.Pos, ok, a.Pos())
	}
}

func TestDiskReportsWhyTheIntactFileCannotBeOpened(t *testing.T) {
	a := openDiskRig(t, t.TempDir(), rigDurable)
	a.block(intactFileName)
	a.promote(1)

	a.disk.save(false)
	a.wantDiskFault("open " + a.path(intactFileName))
}

func TestStoredCommitPointCountsOnlyForItsOwnLog(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		want uint64
	}{
		"within the log": {positionFile{Pos: Pos{1, 10}}.marshal(), 10},
		"beyond the log": {positionFile{Pos: Pos{1, 12}}.marshal(), 11},
		"another epoch":  {positionFile{Pos: Pos{2, 10}}.marshal(), 0},
		"damaged":        {madeDamage(positionFile{Pos: Pos{1, 10}}.marshal()), 0},
	} {
		t.Run(name, func(t *testing.T) {
			a := openDiskRig(t, dirWithMark(t, committedFileName, c.file), byQuorum)
			if got := a.local.knownCommitPoint; got != c.want {
				t.Errorf("commit point = %d, want %d", got, c.want)
			}
		})
	}
}

func TestCommitPointIsStoredWithAQuorumAfterAnIntervalOrAtTheStop(t *testing.T) {
	for name, c := range map[string]struct {
		config       func(*Config)
		wait         time.Duration
		last, stored bool
	}{
		"within the interval": {byQuorum, commitPointInterval - 1, false, false},
		"after the interval":  {byQuorum, commitPointInterval, false, true},
		"at the stop":         {byQuorum, 0, true, true},
		"without a quorum":    {rigDefaults, commitPointInterval, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := savedDiskRig(t, c.config)
				time.Sleep(c.wait)

				a.disk.save(c.last)
				if got := a.hasFile(committedFileName); got != c.stored {
					t.Errorf("the commit point was stored: %v, want %v", got, c.stored)
				}
			})
		})
	}
}

func TestCommitPointIsNotStoredAgainIfItIsUnchangedOrUnknown(t *testing.T) {
	a := savedDiskRig(t, byQuorum)
	a.disk.storeCommitPoint(true)
	a.check(os.Remove(a.path(committedFileName)))

	a.disk.storeCommitPoint(true)
	if a.hasFile(committedFileName) {
		t.Fatal("the same commit point was stored again")
	}

	a.replaceCopy(newReplica(&a.cfg))
	a.disk.storeCommitPoint(true)
	if a.hasFile(committedFileName) {
		t.Error("the commit point 0 was stored")
	}
}

func TestSynchronousCacheIgnoresTheReliedFile(t *testing.T) {
	if openDiskRig(t, dirWithMark(t, reliedFileName, nil), synchronous).Integrity().Relied {
		t.Error("the file of an earlier start counts for a synchronous cache")
	}

	a := openDiskRig(t, t.TempDir(), synchronous)
	a.ensureReliedFile()
	if a.hasFile(reliedFileName) {
		t.Error("a synchronous cache has created the file")
	}
}

func TestReliedFileOfAnEarlierStartIsNotWrittenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, dirWithMark(t, reliedFileName, []byte("earlier")))
		a.ensureReliedFile()
		if got := string(read(t, a.path(reliedFileName))); got != "earlier" {
			t.Errorf("the file has %q, want it unchanged", got)
		}
	})
}

func TestCacheWithoutADirectoryNotesRelianceOnlyInMemory(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, "")
		a.ensureReliedFile()
		if !a.Integrity().Relied {
			t.Error("the reliance was not noted")
		}
		if a.hasFile(reliedFileName) {
			t.Error("the file was created in the working directory")
		}
	})
}

func TestFailureToCreateTheReliedFileIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, t.TempDir())
		a.block(reliedFileName)

		a.ensureReliedFile()
		if got := a.logged.String(); !strings.Contains(got, "may lose entries unnoticed") {
			t.Errorf("log = %q, want a warning", got)
		}
	})
}

func TestStopRemovesTheReliedFileOnlyWithoutAQuorumAndWithAllRecordsOnDisk(t *testing.T) {
	for name, c := range map[string]struct{ quorum, unsaved, stays bool }{
		"all records on disk":    {},
		"a record is not synced": {unsaved: true, stays: true},
		"a quorum":               {quorum: true, stays: true},
	} {
		t.Run(name, func(t *testing.T) {
			a := savedDiskRig(t, func(cfg *Config) { cfg.Quorum = c.quorum })
			write(t, a.path(reliedFileName), nil)
			if c.unsaved {
				a.written()
			}

			a.disk.removeReliedFile()
			if got := a.hasFile(reliedFileName); got != c.stays {
				t.Errorf("the file stays: %v, want %v", got, c.stays)
			}
		})
	}
}
