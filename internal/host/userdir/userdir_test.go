package userdir

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestSocketRoot(t *testing.T) {
	yes, no := func(string) bool { return true }, func(string) bool { return false }
	for _, tt := range []struct {
		environ []string
		can     func(string) bool
		want    string
	}{
		{[]string{"XDG_RUNTIME_DIR=/run/user/7"}, yes, "/run/user/7/interlok-ha"},
		{[]string{"XDG_RUNTIME_DIR="}, yes, "/run/interlok-ha"},
		{nil, func(dir string) bool { return dir == "/run/interlok-ha" }, "/run/interlok-ha"},
		{nil, no, "/tmp/interlok-ha-7"},
	} {
		if got := SocketRoot(tt.environ, 7, "/tmp", tt.can); got != tt.want {
			t.Errorf("%q: got %s, want %s", tt.environ, got, tt.want)
		}
	}
}

func TestSocketPath(t *testing.T) {
	got, err := SocketPath("/run/interlok-ha", "default", "a")
	if err != nil || got != "/run/interlok-ha/default/a.sock" {
		t.Errorf("got %s, %v", got, err)
	}
	most := 103
	if runtime.GOOS == "linux" || runtime.GOOS == "windows" {
		most = 107
	}
	if _, err := SocketPath("/r", "c", strings.Repeat("x", most-len("/r/c/.sock"))); err != nil {
		t.Error(err)
	}
	if _, err := SocketPath("/r", "c", strings.Repeat("x", most+1-len("/r/c/.sock"))); err == nil {
		t.Errorf("a path of %d bytes is accepted", most+1)
	}
}

func TestLongSocketPathNamesWhatCanBeShortened(t *testing.T) {
	long := strings.Repeat("x", 100)
	for _, tt := range []struct{ root, name, want string }{
		{"/" + long + "/interlok-ha-7", "a", "); set TMPDIR or XDG_RUNTIME_DIR to a shorter folder"},
		{"/" + long + "/interlok-ha", "a", "); set XDG_RUNTIME_DIR to a shorter folder"},
		{"/tmp/interlok-ha-7", long, "failover.cluster, or set TMPDIR"},
		{"/run/interlok-ha", long, "failover.cluster."},
	} {
		_, err := SocketPath(tt.root, "default", tt.name)
		if got := fmt.Sprint(err) + "."; !strings.Contains(got, tt.want) {
			t.Errorf("under %s the error is %q, want it to contain %q", tt.root, got, tt.want)
		}
	}
}

func TestCanCreate(t *testing.T) {
	dir := t.TempDir()
	if !CanCreate(dir) || !CanCreate(filepath.Join(dir, "new")) {
		t.Error("a folder of our own cannot be written")
	}
	if CanCreate(filepath.Join(dir, "no", "new")) {
		t.Error("a folder in a folder that is not there can be written")
	}
	if os.Getuid() == 0 {
		return // root may write everywhere
	}
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	if CanCreate(dir) {
		t.Error("a folder without write permission can be written")
	}
}
