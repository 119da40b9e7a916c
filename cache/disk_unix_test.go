//go:build unix

package cache

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A second cache cannot open a directory that is in use. A stop or a failed Open releases the directory.
func TestOneDirectoryEach(t *testing.T) {
	dir := t.TempDir()
	a := start(t, "a", keptIn(dir))
	cfg := Config{Cluster: "other", Name: "b", Bind: netip.MustParseAddrPort("127.0.0.1:0"), Dir: dir}
	if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), dir) {
		t.Fatalf("a second cache in %s: %v", dir, err)
	}
	a.stop()
	cfg.Bind = netip.MustParseAddrPort("192.0.2.1:1") // not ours
	if _, err := Open(cfg); err == nil || strings.Contains(err.Error(), dir) {
		t.Fatalf("at an address that is not there: %v", err)
	}
	start(t, "a", keptIn(dir))
}

// A file that cannot even be opened, for example because it belongs to another user, is set aside too. A link
// to itself cannot be opened by root either.
func TestUnopenedFileIsSetAside(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink(copyFileName, filepath.Join(dir, copyFileName)); err != nil {
		t.Fatal(err)
	}
	a := openCache(t, keptIn(dir))
	a.promote(1)
	a.disk.save(atStop)
	if files := a.SetAside(); len(files) != 1 {
		t.Errorf("%q are set aside, want one file", files)
	}
}

func TestFileThatASnapshotReplacesDuringItsCheckIsNotReportedAsDamaged(t *testing.T) {
	a := openCache(t, keptIn(t.TempDir()))
	a.promote(1)
	a.put("k", "v")
	a.disk.save(atStop)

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
