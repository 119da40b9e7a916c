package cache

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

func TestMasterThatKeepsNoFileCannotCommitAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := savedDiskRig(t, rigUnkept)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		wantRigError(t, a.HeldOrAlone(ctx, a.written()), "keeps no copy on disk")
		if !a.Integrity().Relied {
			t.Error("the master has not noted that a caller relies on a commit in memory")
		}
	})
}

func TestFileOfAReplacedCopyHasNoSyncedRecords(t *testing.T) {
	a := savedDiskRig(t)
	a.replaceCopy(newReplica(&a.cfg))
	if got := a.lastSynced(); got != 0 {
		t.Errorf("last synced record = %d, want 0", got)
	}
}

func TestClosedCacheNoLongerWritesToItsDirectory(t *testing.T) {
	a := openDiskRig(t, t.TempDir())
	a.promote(1)
	a.check(a.Close())

	a.startDiskWriter()()
	if a.hasFile(copyFileName) {
		t.Error("the file was written after Close")
	}
}

func TestCloseReleasesTheDirectoryOfACacheThatWasNeverRun(t *testing.T) {
	a := savedDiskRig(t)
	a.check(a.Close())
	if got := openDiskRig(t, a.cfg.Dir).Pos(); got != a.Pos() {
		t.Errorf("position of the next cache in the directory = %v, want %v", got, a.Pos())
	}
}

func TestMissingDirectoryIsCreatedAfterAFailedWriteAndAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, filepath.Join(t.TempDir(), "missing"))
		a.promote(1)
		defer a.startDiskWriter()()

		time.Sleep(missingDirPause - time.Millisecond)
		a.disk.wake.notify()
		synctest.Wait()
		if a.hasFile(".") {
			t.Error("the directory was created before the end of the pause")
		}

		time.Sleep(time.Millisecond)
		synctest.Wait()
		if !a.hasFile(copyFileName) {
			t.Error("the file was not written at the end of the pause")
		}
	})
}

func TestMissingDirectoryIsNotCreatedWhileThereIsNothingToWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, filepath.Join(t.TempDir(), "missing"))
		defer a.startDiskWriter()()

		time.Sleep(4 * missingDirPause)
		synctest.Wait()
		if a.hasFile(".") {
			t.Error("the directory was created")
		}
	})
}

func TestDirectoryThatVanishesAfterOpenIsNotCreatedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, t.TempDir())
		a.check(os.RemoveAll(a.cfg.Dir))
		a.promote(1)

		stop := a.startDiskWriter()
		time.Sleep(4 * missingDirPause)
		stop()
		if a.hasFile(".") {
			t.Error("the directory was created")
		}
	})
}

func TestCacheThatKeepsNoFileCreatesNoDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, filepath.Join(t.TempDir(), "missing"), rigUnkept)
		a.promote(1)

		a.startDiskWriter()()
		if a.hasFile(".") {
			t.Error("the directory was created")
		}
	})
}

func TestStoppingWriterTriesAFailingDiskOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openDiskRig(t, t.TempDir())
		a.promote(1)
		a.failNextSync(nextFileName)
		stop := a.startDiskWriter()
		synctest.Wait()

		stop()
		if got := a.syncs[nextFileName]; got != 1 {
			t.Errorf("the writer has tried %d times, want 1", got)
		}
	})
}

func TestWrittenRecordsAreSyncedOnlyWhenThatIsDue(t *testing.T) {
	borrowsVotes := Voters{Seq: 2, Quorum: 2, Own: 1, Lent: 1}
	for name, c := range map[string]struct {
		wait   time.Duration
		voters Voters
		last   bool
		syncs  int
	}{
		"within the interval":     {wait: diskSyncInterval - 1, voters: alone()},
		"after the interval":      {wait: diskSyncInterval, voters: alone(), syncs: 1},
		"at the stop":             {voters: alone(), last: true, syncs: 1},
		"when lent votes need it": {voters: borrowsVotes, syncs: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := savedDiskRig(t, byQuorum)
				a.written()
				a.disk.save(false)

				time.Sleep(c.wait)
				a.SetVoters(c.voters)
				a.disk.save(c.last)
				if got := a.syncs[copyFileName]; got != c.syncs {
					t.Errorf("the file was synced %d times, want %d", got, c.syncs)
				}
			})
		})
	}
}

func TestPauseOfADurableDiskDoesNotGrowWithItsErrors(t *testing.T) {
	a := openDiskRig(t, t.TempDir(), rigDurable)
	a.promote(1)
	a.block(nextFileName)

	a.disk.save(false)
	a.disk.save(false)
	if got := a.disk.retryPause; got != minDiskRetry {
		t.Errorf("pause after two errors = %v, want %v", got, minDiskRetry)
	}
}

func TestDiskReportsOnlyTheBeginningAndTheEndOfAFailure(t *testing.T) {
	a := savedDiskRig(t)
	a.written()
	a.disk.save(false)
	a.wantDiskEvents()

	a.block(nextFileName)
	a.disk.needsRewrite.Store(true)
	a.disk.save(false)
	a.disk.save(false)
	a.wantDiskEvents("the copy is not kept on disk: open " + a.path(nextFileName))

	a.check(os.RemoveAll(a.path(nextFileName)))
	a.disk.save(false)
	a.disk.save(false)
	a.wantDiskEvents("the copy is kept on disk again")
}

func TestOnlyADurableSlaveWithAUsableCopyAcknowledgesASync(t *testing.T) {
	for name, c := range map[string]struct {
		config func(*Config)
		state  copyState
		acks   bool
	}{
		"durable":        {rigDurable, copyUsable, true},
		"not durable":    {byQuorum, copyUsable, false},
		"without a copy": {rigDurable, copyTooLarge, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := savedDiskRig(t, c.config)
			a.written()
			a.Release()

			master := &rigConn{}
			a.stream.acker = &acker{cache: a.Cache, conn: secure.NewConn(master, false)}
			a.copyState = c.state
			a.disk.save(true)
			if got := master.sent.Len() > 0; got != c.acks {
				t.Errorf("an ack was sent: %v, want %v", got, c.acks)
			}
		})
	}
}

func TestRecordIsNotCommittedIfItsWriteFails(t *testing.T) {
	a := savedDiskRig(t, rigDurable)
	committed := a.written().N
	a.disk.save(false)

	a.disk.copyFile = a.readOnly(a.disk.copyFile)
	a.written()
	a.disk.save(false)
	a.wantDiskFault("write " + a.path(copyFileName))
	if got := a.readCommitPoint(); got != committed {
		t.Errorf("commit point = %d, want %d", got, committed)
	}
}

func TestAppendReportsWhyTheFileCannotBeOpened(t *testing.T) {
	a := savedDiskRig(t)
	a.check(os.Remove(a.path(copyFileName)))

	a.written()
	if err := a.disk.writePending(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("error = %v, want %v", err, fs.ErrNotExist)
	}
}

func TestFileStaysOpenUntilACompactionReplacesIt(t *testing.T) {
	a := savedDiskRig(t)
	a.written()
	a.disk.save(false)
	file := a.disk.copyFile

	a.written()
	a.disk.save(false)
	if a.disk.copyFile != file {
		t.Error("the file was opened again for the next record")
	}

	a.makeCompactionDue()
	a.disk.save(false)
	if err := file.Close(); !errors.Is(err, os.ErrClosed) {
		t.Errorf("closing the replaced file = %v, want %v", err, os.ErrClosed)
	}
}

func TestClosingTheDiskLeavesOnlyTheWrittenFrames(t *testing.T) {
	a := savedDiskRig(t, rigDurable)
	a.written()
	a.disk.save(false)
	a.makeCompactionDue()
	a.step()
	size := a.disk.copyFileSize
	files := []*os.File{a.disk.copyFile, a.disk.nextFile, a.disk.intactFile}

	a.check(a.Close())
	if got := a.fileSize(copyFileName); got != size {
		t.Errorf("the file has %d bytes, want %d without the preallocated space", got, size)
	}
	if a.hasFile(nextFileName) {
		t.Error("the incomplete snapshot is left")
	}
	for _, file := range files {
		if file.Close() == nil {
			t.Errorf("%s was still open", file.Name())
		}
	}
}

// The next start restores the log's clock from the time at which the file was last written.
func TestClosingAFileWithoutPreallocatedSpaceKeepsItsTime(t *testing.T) {
	a := savedDiskRig(t)
	a.written()
	a.disk.save(true)
	written := time.Unix(1e9, 0)
	a.check(os.Chtimes(a.path(copyFileName), written, written))

	a.check(a.Close())
	if got := modTime(a.path(copyFileName)); !got.Equal(written) {
		t.Errorf("time of the file = %v, want %v", got, written)
	}
}

func TestFileIsLeftAsItIsIfItsLastSyncFails(t *testing.T) {
	a := savedDiskRig(t, rigDurable)
	a.written()
	a.disk.save(false)
	size := a.fileSize(copyFileName)

	a.disk.hasUnsyncedWrites = true
	a.failNextSync(copyFileName)
	a.check(a.Close())
	if got := a.fileSize(copyFileName); got != size {
		t.Errorf("the file has %d bytes, want %d as before", got, size)
	}
}

func TestSnapshotThatCannotReplaceTheFileIsNotSynced(t *testing.T) {
	a := openDiskRig(t, t.TempDir())
	a.block(copyFileName)
	a.promote(1)

	a.disk.save(false)
	a.wantDiskFault("rename")
	if got := a.lastSynced(); got != 0 {
		t.Errorf("last synced record = %d, want 0", got)
	}
}
