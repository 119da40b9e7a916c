package cache

import (
	"fmt"
	"net/netip"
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
	a, commit := openHidingMaster(t, nil)
	before := a.pendingPut("a", "1")
	commit()
	awaitResult(t, before, nil)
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
		b := openCache(t, durableIn(dirAfterCrash(t, a.cfg.Dir)))
		b.wantVisible(map[string]string{"a": want})
		if !b.Integrity().Intact {
			t.Errorf("the copy with the value %s is not intact", want)
		}
	}
	restarted("1")

	commit()
	awaitResult(t, put, nil)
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

	// The writers together write enough for one compaction.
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
		dir := dirAfterCrash(t, i.cfg.Dir)
		c := openCache(t, withDefaultMemory, durableIn(dir))
		if n := c.named().Len(); n != writers*(puts+1) || !c.Integrity().Intact {
			t.Errorf("the disk of %s has %d entries, want %d; %+v", i.cfg.Name, n, writers*(puts+1), c.Integrity())
		}
		if n := len(read(t, filepath.Join(dir, copyFileName))); n > compactAfterBytes {
			t.Errorf("the file of %s has %d bytes, so it was not replaced", i.cfg.Name, n)
		}
	}
}

// BenchmarkDurablePut commits on three disks in one process, so that one profile shows the master and its slaves.
func BenchmarkDurablePut(b *testing.B) {
	for _, writers := range []int{1, 64} {
		b.Run(fmt.Sprint(writers), func(b *testing.B) {
			n, value := durableCluster(b), make([]byte, 200)
			b.ReportAllocs()
			b.ResetTimer()
			var all sync.WaitGroup
			for w := range writers {
				all.Go(func() {
					for i, key := w, numberedKey(w); i < b.N; i += writers {
						if err := n.Put(b.Context(), key, value); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
		})
	}
}

func durableCluster(b *testing.B) *Named {
	var all []*instance
	for i := range 3 {
		cfg := Config{Cluster: "bench", Name: fmt.Sprint(i), Bind: netip.MustParseAddrPort("127.0.0.1:0")}
		durableIn(b.TempDir())(&cfg)
		c, err := Open(cfg)
		if err != nil {
			b.Fatal(err)
		}
		var running sync.WaitGroup
		running.Go(func() { _ = c.Run(b.Context()) })
		b.Cleanup(running.Wait)
		all = append(all, &instance{Cache: c})
	}
	m := all[0]
	m.SetVoters(withVoters(all[1:]...))
	if err := m.Promote(m.term(1)); err != nil {
		b.Fatal(err)
	}
	for _, s := range all[1:] {
		s.Follow(m.term(1), m.Addr())
	}
	n, _ := m.Named(DefaultName)
	return n
}
