package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
)

// What stands behind a damage in a file is still there when the file is set aside.
func TestWhatIsBehindADamageIsSetAside(t *testing.T) {
	a := notRun(t, t.TempDir())
	a.promote(1)
	for n := range 5 {
		a.put(fmt.Sprint("k", n), "value")
		a.disk.save(true)
	}
	dir := t.TempDir()
	file := read(t, filepath.Join(a.cfg.Dir, copyFileName))
	damaged := flip(file, bytes.Index(file, []byte("k2value")))
	write(t, filepath.Join(dir, copyFileName), damaged)
	b := notRun(t, dir)
	b.promote(2)
	b.disk.save(true)
	if files := b.SetAside(); len(files) != 1 || !bytes.Equal(read(t, files[0]), damaged) {
		t.Errorf("%v are set aside, or not all that was there", files)
	}
}

// A watcher of an instance that gives up its copy for want of memory lists anew.
func TestWatcherOfACopyThatIsGivenUp(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	a.put("k", "v")
	ended := make(chan error)
	go func() { ended <- a.Watch(context.Background(), func([]Change) {}) }()
	await(t, "a watcher", func() bool {
		a.Cache.mu.Lock()
		defer a.Cache.mu.Unlock()
		return a.logChanged.signalled != nil
	})
	a.Release()
	a.Cache.mu.Lock()
	a.cfg.MaxBytes = a.cfg.RingBytes // nothing fits
	gone := a.stopIfTooLarge()
	a.Cache.mu.Unlock()
	if err := <-ended; !gone || !errors.Is(err, ErrLagged) {
		t.Errorf("given up: %v, the watcher ended with %v", gone, err)
	}
}

// While a new copy comes the old one gives way, but not what is in flight there.
func TestTheOldCopyGivesWayToTheNewOne(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.MaxBytes = lowestMaxBytes })
	a.promote(1)
	value := string(make([]byte, 100<<10))
	if err := a.named().PutInFlight(t.Context(), "flight", []byte("begun")); err != nil {
		t.Fatal(err)
	}
	for n := range 100 {
		a.put(fmt.Sprint("k", n), value)
	}
	a.Release()
	c := a.Cache
	c.mu.Lock()
	defer c.mu.Unlock()
	b := newReplica(&c.cfg)
	for n := 0; ; n++ { // somewhat more than the master keeps: it evicts while it sends
		if held := b.totals().memory; held > c.cfg.entryMemoryLimit()+c.cfg.entryMemoryLimit()/4 {
			break
		}
		b.tables[0].set(nil, fmt.Sprint("k", n), []byte(value), uint64(n+1), 0, false)
	}
	c.stream = stream{state: stateSnapshot, incomingSnapshot: b}
	if c.stopIfTooLarge() || c.stream.incomingSnapshot == nil || c.local.tables[0].peek("flight") == nil {
		t.Error("the copy is given up, or what was in flight")
	}
}

// The digest of a record is that of what stands behind it, also if an entry ended with it
// of which a deposed master had another state.
func TestDigestOfARecordThatSettles(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	if err := a.named().PutInFlight(t.Context(), "flight", []byte("begun")); err != nil {
		t.Fatal(err)
	}
	a.Cache.mu.Lock()
	a.logDiverged([]*divergedEntry{{
		divergedID: divergedID{DefaultName, "flight", Reign{Epoch: 1, Instance: InstanceID{9}}},
		value:      []byte("was"), originalRecord: 5, inFlight: true}})
	a.Cache.mu.Unlock()
	for n := a.Pos().N; n < saveDigestEvery-1; n++ {
		a.put("k", "v")
	}
	a.put("flight", "done")
	a.mu1(func(r *replica) {
		if m := r.tables[0].savedDigests; len(m) != 1 ||
			m[0] != (digest{Pos: Pos{1, saveDigestEvery}, Count: r.tables[0].replicatedEntries,
				Hash: r.tables[0].contentDigest}) {
			t.Errorf("the digest is %+v, and now %+v", m, r.tables[0].digestAt(r.pos()))
		}
	})
}

// A master that had given up its copy for want of memory keeps the file that still has it.
func TestTheFileOfACopyThatWasGivenUp(t *testing.T) {
	a := notRun(t, t.TempDir())
	a.promote(1)
	a.put("k", "v")
	a.disk.save(true)
	kept := read(t, filepath.Join(a.cfg.Dir, copyFileName))
	a.Release()
	a.Cache.mu.Lock()
	most := a.cfg.MaxBytes
	a.cfg.MaxBytes = a.cfg.RingBytes
	a.stopIfTooLarge()
	a.cfg.MaxBytes = most
	a.Cache.mu.Unlock()
	a.disk.save(true)
	a.promote(2)
	a.put("other", "v")
	a.disk.save(true)
	if files := a.SetAside(); len(files) != 1 || !bytes.Equal(read(t, files[0]), kept) {
		t.Errorf("%v are set aside, or not what was there", files)
	}
}
