//go:build unix

package cache

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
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
	a.disk.save(true)
	if files := a.SetAside(); len(files) != 1 {
		t.Errorf("%q are set aside, want one file", files)
	}
}
