package vipholder

import (
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// kernel is a system that drops an address as late as Linux may.
type kernel struct {
	now func() time.Duration

	mu            sync.Mutex
	until         map[vip.Address]time.Duration // when an address is dropped at the latest
	gaps, removed int
	stall         time.Duration // before the next check of the time
	stallAfter    time.Duration // between that check and the request
	stallAnnounce time.Duration // before the next announcement
	sets          int
	told          []time.Duration
	broken        error
}

func (k *kernel) set(list []vip.Address, life time.Duration, late func() bool) ([]vip.Address, error) {
	for _, a := range list {
		if err := k.setOne(a, life, late); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (k *kernel) setOne(a vip.Address, life time.Duration, late func() bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	time.Sleep(k.stall)
	k.stall = 0
	if late() {
		return errLate
	}
	time.Sleep(k.stallAfter)
	k.stallAfter = 0
	k.sets++
	if k.broken != nil {
		return k.broken
	}
	if life < time.Second || life%time.Second != 0 {
		return errors.New("the kernel takes whole seconds")
	}
	if at, ok := k.until[a]; ok && k.now() >= at-kernelExpiryDelay { // it may have been dropped
		k.gaps++
	}
	k.until[a] = k.now() + life + kernelExpiryDelay
	return nil
}

func (k *kernel) fails(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.broken = err
}

func (k *kernel) remove(list []vip.Address) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, a := range list {
		k.removed++
		delete(k.until, a)
	}
	return k.broken
}

func (k *kernel) announce(list []vip.Address, late func() bool) error {
	time.Sleep(k.stallAnnounce)
	k.stallAnnounce = 0
	k.mu.Lock()
	defer k.mu.Unlock()
	if late() {
		return errLate
	}
	for range list {
		k.told = append(k.told, k.now())
	}
	return nil
}

func (*kernel) probe([]vip.Address, func()) (traffic, error) { panic("only Watch probes") }

// latest is when the last address is gone.
func (k *kernel) latest() (at time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, u := range k.until {
		at = max(at, u)
	}
	return at
}

var both = []vip.Address{
	{Prefix: netip.MustParsePrefix("192.0.2.10/24"), Interface: "eth0"},
	{Prefix: netip.MustParsePrefix("2001:db8::10/64"), Interface: "eth0"},
}

// world is a master that sends a heartbeat each delay, each of which lets it work
// for four fifths of the time after which another takes over.
type world struct {
	*Holder
	k           *kernel
	delay, down time.Duration
	last        atomic.Int64 // heartbeat
	failed      atomic.Int32
}

func newWorld(delay, down time.Duration) *world {
	start := time.Now()
	now := func() time.Duration { return time.Hour + time.Since(start) }
	w := &world{k: &kernel{now: now, until: map[vip.Address]time.Duration{}}, delay: delay, down: down}
	w.last.Store(int64(now()))
	w.Holder = &Holder{sys: w.k, now: now, cfg: Config{
		Addresses: both, Over: down / 5, Short: down < ShortLease,
		Log: zerolog.Nop(), Failed: func(error) { w.failed.Add(1) },
		Until: func() time.Duration { return w.beat() + down*4/5 },
	}}
	return w
}

func (w *world) beat() time.Duration { return time.Duration(w.last.Load()) }

// work sends heartbeats for so long, a little late each time.
func (w *world) work(d time.Duration) {
	for end := w.now() + d; w.now() < end; w.last.Store(int64(w.now())) {
		time.Sleep(w.delay * 21 / 20)
	}
}

// TestDead: an address never has a gap while its master is well, and is gone
// before another takes over, whenever the master dies.
func TestDead(t *testing.T) {
	for _, tt := range []struct{ delay, down time.Duration }{
		{time.Second, 5 * time.Second},
		{600 * time.Millisecond, 3 * time.Second},
		{1500 * time.Millisecond, 3 * time.Second},
		{3 * time.Second, 20 * time.Second},
		{100 * time.Millisecond, 3700 * time.Millisecond},
	} {
		for after := time.Duration(0); after < 4*time.Second; after += 130 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(tt.delay, tt.down)
				w.Hold()
				w.work(30 * time.Second)
				time.Sleep(after) // it sends no more
				if at := w.k.latest(); at > w.beat()+tt.down {
					t.Errorf("%v: it may be there until %v after the last heartbeat", tt, at-w.beat())
				}
				if w.k.gaps > 0 && after < tt.delay {
					t.Errorf("%v: %d gaps", tt, w.k.gaps)
				}
				time.Sleep(2 * tt.down)
				if at := w.k.latest(); at > w.beat()+tt.down {
					t.Errorf("%v: in the end it may be there until %v after the last heartbeat", tt, at-w.beat())
				}
				w.Release()
			})
		}
	}
}

// TestRelease: after it nothing is set or announced, and a second one does nothing.
func TestRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, 5*time.Second)
		for range 2 {
			w.k.told, w.k.removed = nil, 0
			w.Hold()
			w.Hold()
			w.work(25 * time.Second)
			w.Release()
			w.Release()
			said := len(w.k.told)
			w.work(time.Minute)
			if w.k.latest() != 0 || w.k.removed != len(both) || len(w.k.told) != said {
				t.Errorf("there until %v, %d removed, %d announced after", w.k.latest(), w.k.removed, len(w.k.told)-said)
			}
			if said < 2*12 || said > 2*14 {
				t.Errorf("%d announcements of 2 addresses in 25 s, want one every 2 s", said)
			}
		}
	})
}

// TestFailed: it is told once that an address cannot be held, and only when the
// kernel may have dropped it.
func TestFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, 5*time.Second)
		w.k.fails(errors.New("broken"))
		w.Hold()
		w.work(3 * time.Second)
		if w.failed.Load() != 1 {
			t.Errorf("told %d times at first, want 1", w.failed.Load())
		}
		w.k.fails(nil)
		w.work(5 * time.Second)
		w.k.fails(errors.New("for a moment"))
		w.work(time.Second)
		w.k.fails(nil)
		w.work(5 * time.Second)
		if w.failed.Load() != 1 {
			t.Errorf("told %d times, want 1", w.failed.Load())
		}
		w.k.fails(errors.New("for good"))
		w.work(10 * time.Second)
		if w.failed.Load() != 2 {
			t.Errorf("told %d times in the end, want 2", w.failed.Load())
		}
		// What cannot be removed is waited for.
		w.k.fails(nil)
		w.work(5 * time.Second)
		w.k.fails(errors.New("at the end"))
		last := w.k.latest()
		if last <= w.now() {
			t.Fatal("it is gone before its release")
		}
		w.Release()
		if w.now() < last {
			t.Errorf("released %v before the kernel drops it", last-w.now())
		}
	})
}

// TestThereBeforeTheWork: a permission that is nearly over lets the kernel take no
// address; who waits for them waits until the next one does.
func TestThereBeforeTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1500*time.Millisecond, 3*time.Second)
		w.last.Add(-int64(1400 * time.Millisecond))
		w.Hold()
		time.AfterFunc(50*time.Millisecond, func() { w.last.Store(int64(w.now())) })
		w.Wait()
		if w.k.latest() == 0 {
			t.Error("the work starts without the addresses")
		}
		w.Release()

		// Nor for ever: it is not renewed any more.
		w.last.Add(-int64(1400 * time.Millisecond))
		w.Hold()
		w.Wait()
		if at := w.now() - w.beat(); at > 3*time.Second {
			t.Errorf("it waits until %v after the last heartbeat", at)
		}
		w.Release()
	})
}

// TestLate freezes a master during a renewal. When it wakes, it sets no address. If it was frozen just after its
// last check of the time, it sets that one address and removes it again.
func TestLate(t *testing.T) {
	for _, tt := range []struct {
		name          string
		before, after time.Duration
		stallAnnounce time.Duration // before the next announcement
		sets          int
	}{
		{name: "before the check", before: time.Minute},
		{name: "after the check", after: time.Minute, sets: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(time.Second, 5*time.Second)
			w.Hold()
			w.work(10 * time.Second)
			w.k.mu.Lock()
			w.k.stall, w.k.stallAfter, w.k.told, w.k.sets = tt.before, tt.after, nil, 0
			w.k.mu.Unlock()
			time.Sleep(time.Minute + 3*time.Second)
			if at := w.k.latest(); at > 0 || len(w.k.told) > 0 {
				t.Errorf("%s: it may be there until %v after the last heartbeat, and was announced %d times",
					tt.name, at-w.beat(), len(w.k.told))
			}
			if w.k.sets != tt.sets || w.failed.Load() != 0 {
				t.Errorf("%s: %d addresses were set, want %d; %d failures were reported",
					tt.name, w.k.sets, tt.sets, w.failed.Load())
			}
			w.Release()
		})
	}
}

// TestLateAnnouncement freezes a master just before it announces its addresses. When it wakes, it must not draw
// its neighbours away from the successor.
func TestLateAnnouncement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, 5*time.Second)
		w.k.stallAnnounce = time.Minute
		w.Hold()
		time.Sleep(2 * time.Minute)
		w.Release()
		if len(w.k.told) > 0 || w.k.sets == 0 {
			t.Errorf("%d announcements after %d requests to set an address, want none", len(w.k.told), w.k.sets)
		}
	})
}

// TestShortLease checks a lease that is too short for the kernel. The addresses have no gap while it is renewed, go
// the moment it expires, and are back for the work if it is renewed after all.
func TestShortLease(t *testing.T) {
	for _, down := range []time.Duration{300 * time.Millisecond, time.Second, 2900 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(down/5, down)
			w.Hold()
			defer w.Release()
			w.work(30 * time.Second)
			if left := w.k.latest() - w.now(); w.k.gaps > 0 || left <= 0 || left > minLife+kernelExpiryDelay {
				t.Errorf("%v: %d gaps, and the kernel may keep the addresses for %v", down, w.k.gaps, left)
			}
			time.Sleep(down*4/5 + time.Millisecond)
			if synctest.Wait(); w.k.latest() != 0 {
				t.Errorf("%v: the addresses outlast the lease", down)
			}
			w.last.Store(int64(w.now()))
			if w.Wait(); w.k.latest() == 0 {
				t.Errorf("%v: the work starts again without the addresses", down)
			}
			_ = w.remove() // as the keeper does
			if w.Wait(); w.k.latest() == 0 {
				t.Errorf("%v: the work starts again without the addresses that the keeper has removed", down)
			}
		})
	}
}

func TestSlowAnnouncementDelaysNoRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(200*time.Millisecond, time.Second)
		w.k.stallAnnounce = 5 * time.Second
		w.Hold()
		w.work(10 * time.Second)
		if w.Release(); w.k.gaps > 0 || len(w.k.told) == 0 {
			t.Errorf("%d gaps and %d announcements", w.k.gaps, len(w.k.told))
		}
	})
}
