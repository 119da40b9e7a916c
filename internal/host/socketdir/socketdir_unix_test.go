//go:build unix

package socketdir

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func makeIn(t *testing.T, tempDir string, room int) string {
	t.Helper()
	t.Setenv("TMPDIR", tempDir)

	dir, err := Make("test", room)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func TestSocketFitsUnderALongTMPDIR(t *testing.T) {
	long := filepath.Join(t.TempDir(), strings.Repeat("x", 140))
	if err := os.Mkdir(long, 0o700); err != nil {
		t.Fatal(err)
	}

	name := "/" + strings.Repeat("s", 50)
	listener, err := net.Listen("unix", makeIn(t, long, len(name))+name)
	if err != nil {
		t.Fatal(err)
	}
	_ = listener.Close()

	if left, _ := os.ReadDir(long); len(left) > 0 {
		t.Errorf("TMPDIR contains %v, want nothing", left)
	}
}

func TestShortTMPDIRIsUsed(t *testing.T) {
	short := makeIn(t, "/tmp", 0)

	if got := filepath.Dir(makeIn(t, short, 20)); got != short {
		t.Errorf("the folder is in %s, want %s", got, short)
	}
}
