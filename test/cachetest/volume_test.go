package cachetest

import (
	"bytes"
	"errors"
	"io"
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
	torn    int // sectors of reserved room that power cuts have left unwritten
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

// syncOnVolume is the tests' fileio.Intercept. It leaves the files alone that are on no volume.
func syncOnVolume(f *os.File, sync func(*os.File) error) error {
	found, ok := volumes.Load(filepath.Dir(f.Name()))
	if !ok {
		return sync(f)
	}
	v := found.(*volume)
	size, err := written(f)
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
	v.synced = size // if the file is cache.next, the cache renames it at once
	return nil
}

// written returns the size of a file without the room that is reserved at its end.
func written(f *os.File) (int, error) {
	if at, err := f.Seek(0, io.SeekCurrent); at > 0 || err != nil {
		return int(at), err
	}
	b, err := os.ReadFile(f.Name()) // the file was opened only to be synced
	return len(withoutReserve(b)), err
}

const sector = 512

func withoutReserve(file []byte) []byte {
	if bytes.HasSuffix(file, make([]byte, sector)) {
		return bytes.TrimRight(file, "\x00")
	}
	return file
}

// freeze notes what the files have at the moment of a crash. The function that it returns undoes what the ending
// process has written since. A power cut also drops the bytes that were not synced, or some of them: in
// reserved room any sectors, and otherwise the end.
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
	used := withoutReserve(files["cache.copy"])
	unsynced := len(used) - safe
	if power && len(used) < len(files["cache.copy"]) {
		for at := safe; at < len(used); at += sector - at%sector {
			if rng.IntN(2) == 0 {
				clear(used[at:min(len(used), at+sector-at%sector)])
				v.torn++
			}
		}
	} else if power {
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
