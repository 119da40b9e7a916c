//go:build unix

package cache

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFileThatASnapshotReplacesDuringItsCheckIsNotReportedAsDamaged(t *testing.T) {
	a := openCache(t, keptIn(t.TempDir()))
	a.promote(1)
	a.put("k", "v")
	a.disk.save(true)

	// With a named pipe in place of the file, the test decides when the check reads it and finds it empty.
	name := filepath.Join(a.cfg.Dir, copyFileName)
	if err := errors.Join(os.Remove(name), unix.Mkfifo(name, 0o600)); err != nil {
		t.Fatal(err)
	}
	checked := make(chan error, 1)
	go func() { checked <- a.disk.verifyCopyFile() }()
	pipe, err := os.OpenFile(name, os.O_WRONLY, 0) // This returns when the check has opened the pipe.
	if err != nil {
		t.Fatal(err)
	}

	a.mu.Lock()
	a.setReplica(newReplica(&a.cfg))
	a.mu.Unlock()
	_ = pipe.Close()

	if err := <-checked; err != nil {
		t.Errorf("the check = %v, want no error for the file of a copy that was replaced", err)
	}
}
