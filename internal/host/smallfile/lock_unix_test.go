//go:build unix

package smallfile

import (
	"os"
	"testing"
)

func TestLockExcludesOthersUntilItsFileIsClosed(t *testing.T) {
	dir := t.TempDir()
	open := func() *os.File {
		f, err := os.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}

	holder := open()
	if isBusy, err := TryLock(holder); isBusy || err != nil {
		t.Fatalf("the first TryLock returns %v and %v, want false and no error", isBusy, err)
	}
	if isBusy, err := TryLock(open()); !isBusy || err != nil {
		t.Errorf("the second TryLock returns %v and %v, want true and no error", isBusy, err)
	}
	if !IsLocked(open()) {
		t.Error("IsLocked misses the holder")
	}

	_ = holder.Close()
	for check := range 2 {
		if IsLocked(open()) {
			t.Errorf("check %d finds a lock after the holder has closed its file", check+1)
		}
	}
}
