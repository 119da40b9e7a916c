package smallfile

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestFailedReplacementLeavesTheFileAlone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "unit.d", "below")
	name := filepath.Join(dir, "guard.conf")
	if err := errors.Join(MakePublicDir(dir), ReplacePublic(name, "old")); err != nil {
		t.Fatal(err)
	}

	errFull := errors.New("the disk is full")
	err := ReplaceWith(name, func(f *os.File) error {
		_, err := f.WriteString("half")
		return errors.Join(err, errFull)
	})
	if !errors.Is(err, errFull) {
		t.Errorf("the error is %v, want %v", err, errFull)
	}

	text, info, err := Read(name)
	if err != nil || string(text) != "old" {
		t.Fatalf("the file has %q and the error %v, want the old text", text, err)
	}
	if mode := info.Mode().Perm(); mode != 0o644 && runtime.GOOS != "windows" {
		t.Errorf("the mode is %04o, want 0644", mode)
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("the folder has %v, want only the file", entries)
	}
}
