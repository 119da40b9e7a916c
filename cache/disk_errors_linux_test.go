package cache

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// On Linux the null device accepts writes, but can be neither truncated nor synced.

// After its first write, the file "intact" is replaced by the null device. A sync of that would be a disk error.
func TestOnlyTheFirstWriteOfTheIntactFileIsSynced(t *testing.T) {
	a := savedMaster(t, withDurableCommits)
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	a.must(err)
	a.must(a.disk.intactFile.Close())
	a.disk.intactFile = null

	a.writeRecord()
	a.disk.save(whileRunning)
	a.wantDiskFault("")
}

// The instance has written the file "intact" once, and so counts as durable. When it opens that file again, it gets the
// null device, which cannot be synced.
func TestInstanceStaysDurableIfALaterIntactFileCannotBeSynced(t *testing.T) {
	a := savedMaster(t, withDurableCommits, afterDowngrade)
	a.disk.closeFiles()
	a.must(os.Remove(a.path(intactFileName)))
	a.must(os.Symlink(os.DevNull, a.path(intactFileName)))

	a.writeRecord()
	a.disk.save(whileRunning)
	if got := a.Integrity(); !got.Durable || got.Fault == "" {
		t.Errorf("integrity = %+v, want it durable and with an error", got)
	}
}

func TestDiskReportsAFailedFirstWriteOfTheIntactFile(t *testing.T) {
	a := openOnFakeDisk(t, t.TempDir(), withDurableCommits)
	a.promote(1)

	// A pipe with a reader can be opened, but cannot be written at an offset.
	a.must(unix.Mkfifo(a.path(intactFileName), 0o600))
	reader, err := os.OpenFile(a.path(intactFileName), os.O_RDWR, 0)
	a.must(err)
	defer func() { _ = reader.Close() }()

	a.disk.save(whileRunning)
	a.wantDiskFault("write " + a.path(intactFileName))
}

func TestSnapshotIsNotSyncedUntilItsDirectoryIs(t *testing.T) {
	a := openOnFakeDisk(t, t.TempDir())
	a.promote(1)

	// The paths of the files are cleaned, so only the directory itself cannot be opened under this name.
	a.disk.dir += "/missing/.."
	a.disk.save(whileRunning)
	a.wantDiskFault("open " + a.disk.dir)
	if got := a.lastSynced(); got != 0 {
		t.Errorf("last synced record = %d, want 0", got)
	}
}
