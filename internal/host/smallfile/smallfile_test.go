package smallfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRead(t *testing.T) {
	dir := t.TempDir()
	for name, size := range map[string]int64{"most": Max, "more": Max + 1, "huge": 1 << 40} {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(f.Truncate(size), f.Close()); err != nil { // takes no room on the disk
			t.Fatal(err)
		}
	}
	for name, want := range map[string]error{"most": nil, "more": ErrTooLong, "huge": ErrTooLong, ".": ErrIsDir, "none": os.ErrNotExist} {
		b, _, err := Read(filepath.Join(dir, name))
		if !errors.Is(err, want) || err == nil && len(b) != Max {
			t.Errorf("%s: %d bytes, %v, want %v", name, len(b), err, want)
		}
		if _, err := KeyPair(filepath.Join(dir, "most"), filepath.Join(dir, name)); want != nil && !errors.Is(err, want) {
			t.Errorf("key %s: %v, want %v", name, err, want)
		}
	}
}
