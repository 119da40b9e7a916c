package cache

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// After a failed sync the kernel may have dropped the data. So nothing is acknowledged until a new file has it.
func TestFailingSync(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the test relies on Linux, where the null device accepts writes and refuses fdatasync")
	}
	a, commit := hiding(t, nil)
	before := a.pendingPut("a", "1")
	commit()
	ends(t, before, nil)
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_ = a.disk.copyFile.Close()
	a.disk.copyFile = null

	put := a.pendingPut("a", "2")
	commit()
	a.wantUncommitted("its sync has failed")
	a.wantVisible(map[string]string{"a": "1"})
	if a.Status().DiskFault == "" {
		t.Error("the status does not report the failure")
	}
	restarted := func(want string) {
		t.Helper()
		b := opened(t, durableIn(crashed(t, a.cfg.Dir)))
		b.wantVisible(map[string]string{"a": want})
		if !b.Integrity().Intact {
			t.Errorf("the copy with the value %s is not intact", want)
		}
	}
	restarted("1")

	commit()
	ends(t, put, nil)
	restarted("2")
	if fault := a.Status().DiskFault; fault != "" {
		t.Errorf("the status still reports %q", fault)
	}
}

// Commits go on while a master and its slave replace their files, and each file has what was acknowledged.
func TestCompactionUnderLoad(t *testing.T) {
	system.Test(t)
	const writers, size = 4, 256 << 10
	a, b := start(t, "a", durableIn(t.TempDir())), start(t, "b", durableIn(t.TempDir()))
	a.SetVoters(withVoters(b))
	a.promote(1)
	a.lead(1, b)
	const puts = compactAfterBytes / size / writers * 5 / 4
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for n := range puts {
				// Each put has a small entry of its own beside it, so that none can be lost unnoticed.
				key := fmt.Sprint(w, "/", n)
				_, err := a.named().Write(t.Context(), key, nil, false)
				if err == nil {
					err = a.named().Put(t.Context(), strconv.Itoa(w), append(make([]byte, size), key...))
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	for _, i := range []*instance{a, b} {
		dir := crashed(t, i.cfg.Dir)
		c := opened(t, durableIn(dir))
		if n := c.named().Len(); n != writers*(puts+1) || !c.Integrity().Intact {
			t.Errorf("the disk of %s has %d entries, want %d; %+v", i.cfg.Name, n, writers*(puts+1), c.Integrity())
		}
		if n := len(read(t, filepath.Join(dir, copyFileName))); n > compactAfterBytes {
			t.Errorf("the file of %s has %d bytes, so it was not replaced", i.cfg.Name, n)
		}
	}
}
