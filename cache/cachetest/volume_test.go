package cachetest

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"
)

// volume is a host's disk. A sync takes time and can fail, and a power cut drops what was not synced.
type volume struct {
	t   *testing.T
	dir string

	mu      sync.Mutex // guards the fields below
	latency time.Duration
	failing bool
	synced  int // bytes of cache.copy that outlast a power cut
}

// volumes has each *volume by its directory.
var volumes sync.Map

func newVolume(t *testing.T, dir string) *volume {
	v := &volume{t: t, dir: dir, latency: time.Millisecond}
	v.must(os.MkdirAll(dir, 0o700))
	volumes.Store(dir, v)
	t.Cleanup(func() { volumes.Delete(dir) })
	return v
}

func (v *volume) must(err error) {
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.t.Error(err)
	}
}

func (v *volume) set(latency time.Duration, failing bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.latency = latency
	v.failing = failing
}

// syncOnVolume is the tests' fsync.Intercept. It leaves the files alone that are on no volume.
func syncOnVolume(f *os.File, sync func(*os.File) error) error {
	found, ok := volumes.Load(filepath.Dir(f.Name()))
	if !ok {
		return sync(f)
	}
	v := found.(*volume)
	info, err := f.Stat()
	if err != nil {
		return err
	}
	v.mu.Lock()
	latency := v.latency
	v.mu.Unlock()
	time.Sleep(latency)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.failing {
		return syscall.EIO
	}
	v.synced = int(info.Size()) // if the file is cache.next, the cache renames it at once
	return nil
}

// freeze notes what the files have at the moment of a crash. The function that it returns undoes what the ending
// process has written since. A power cut also drops the bytes that were not synced, or some of them.
func (v *volume) freeze(power bool, rng *rand.Rand) (thaw func() (dropped bool)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	files := map[string][]byte{}
	for _, name := range []string{"cache.copy", "intact"} {
		b, err := os.ReadFile(filepath.Join(v.dir, name))
		v.must(err)
		files[name] = b
	}
	safe := min(v.synced, len(files["cache.copy"]))
	unsynced := len(files["cache.copy"]) - safe
	if power {
		files["cache.copy"] = files["cache.copy"][:safe+rng.IntN(2)*rng.IntN(unsynced+1)]
	}
	return func() bool {
		for name, b := range files {
			v.must(os.Remove(filepath.Join(v.dir, name)))
			if b != nil {
				v.must(os.WriteFile(filepath.Join(v.dir, name), b, 0o600))
			}
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		v.synced = safe
		return power && unsynced > 0
	}
}
