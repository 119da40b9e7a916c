package adminclient

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestFind(t *testing.T) {
	dir := system.SocketDir(t)
	if err := os.Chmod(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	alive := func(cluster, name string) {
		path := socketPath(dir, cluster, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		l, err := net.Listen("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
	}
	find := func(cluster, name string) string {
		f, err := Find(dir, cluster, name)
		if err != nil {
			return string(admin.KindOf(err)) + ": " + err.Error()
		}
		if f.Path != socketPath(dir, f.Cluster, f.Name) {
			t.Errorf("found %+v", f)
		}
		return f.Cluster + "/" + f.Name
	}
	check := func(cluster, name, want string) {
		t.Helper()
		if got := find(cluster, name); !strings.HasPrefix(got, want) {
			t.Errorf("Find(%q, %q) = %q, want %q", cluster, name, got, want)
		}
	}

	check("", "", "not-reached: no instance runs here: none answers on "+dir+"/*/*.sock")
	check("x", "y", "not-reached: no instance runs here: none answers on "+dir+"/x/y.sock")
	alive("default", "a")

	// Nobody answers these two; the old one is removed, the new one may be about to listen.
	stale, young := socketPath(dir, "default", "stale"), socketPath(dir, "default", "young")
	for _, path := range []string{stale, young} {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
		if err != nil {
			t.Fatal(err)
		}
		l.SetUnlinkOnClose(false)
		l.Close()
	}
	past := time.Now().Add(-time.Minute)
	if err := os.Chtimes(stale, past, past); err != nil {
		t.Fatal(err)
	}
	// Neither a file nor a folder of that name counts, and neither is touched.
	file := socketPath(dir, "default", "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	check("", "", "default/a")
	for path, want := range map[string]bool{stale: false, young: true, file: true} {
		if _, err := os.Lstat(path); (err == nil) != want {
			t.Errorf("%s: there = %v, want %v", path, err == nil, want)
		}
	}

	alive("default", "b")
	check("", "", "several: 2 instances answer here: default/a, default/b")
	check("", "b", "default/b")
	alive("other", "b")
	check("", "", "several: 3 instances answer here: default/a, default/b, other/b")
	check("", "b", "several: 2 instances answer here: default/b, other/b")
	check("other", "", "other/b")
	check("default", "b", "default/b")
	check("default", "c", "not-reached")
}
