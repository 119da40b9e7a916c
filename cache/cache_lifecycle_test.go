package cache

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOpenRejectsAListenerWithoutAnAddress(t *testing.T) {
	host := newGossipNet().at(netip.Addr{})
	_, err := Open(Config{Cluster: "test", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), Network: host})

	if !strings.Contains(fmt.Sprint(err), "is not a valid listen address") {
		t.Errorf("Open = %v, want an error about the listen address", err)
	}
}

// The file "intact" vouches that the disk has each acknowledged record. An instance that is not durable acknowledges
// records earlier, and an old release does not update the file.
func TestOpenRemovesTheIntactFileUnlessItStaysTrue(t *testing.T) {
	for _, tt := range []struct {
		name                 string
		change               func(*Config)
		wantFile, wantIntact bool
	}{
		{"durable", func(*Config) {}, true, true},
		{"no longer durable", func(cfg *Config) { cfg.Durable = false }, false, true},
		{"after an old release", func(cfg *Config) { cfg.Downgraded = true }, false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			before := socketlessMaster(t, durableIn(dir))
			before.disk.save(false)
			wantCallResult(t, "Close", before.Close(), nil)

			after := socketlessCache(t, durableIn(dir), tt.change)

			_, err := os.Stat(filepath.Join(dir, intactFileName))
			if hasFile := !errors.Is(err, fs.ErrNotExist); hasFile != tt.wantFile {
				t.Errorf("the file exists = %v, want %v", hasFile, tt.wantFile)
			}
			if got := after.Integrity().Intact; got != tt.wantIntact {
				t.Errorf("the copy is intact = %v, want %v", got, tt.wantIntact)
			}
		})
	}
}

func TestRunReportsABrokenListenerUnlessItsContextHasEnded(t *testing.T) {
	for isStopped, want := range map[bool]error{false: net.ErrClosed, true: nil} {
		synctest.Test(t, func(t *testing.T) {
			// Run delivers all events before it returns, so a blocked callback keeps it from returning.
			unblock := make(chan struct{})
			a := socketlessMaster(t, func(cfg *Config) { cfg.OnEvent = func(Event) { <-unblock } })
			a.emit(Event{Type: EventMember})

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			a.port.CloseListener()
			done := blockedInBubble(t, func() error { return a.Run(ctx) })

			if isStopped {
				cancel()
			}
			close(unblock)
			ends(t, done, want)
		})
	}
}

func TestWritesFailWithErrClosedAfterTheShutdown(t *testing.T) {
	a := socketlessMaster(t)
	a.shutDown()

	wantCallResult(t, "Put", a.named().Put(t.Context(), "k", nil), ErrClosed)
	wantCallResult(t, "Remove", a.named().Remove(t.Context(), "k"), ErrClosed)
}

func TestEncryptionCannotBeSwitchedOnOrOffWhileRunning(t *testing.T) {
	for _, tt := range []struct {
		name     string
		from, to [][32]byte
		allowed  bool
	}{
		{"switching on", nil, [][32]byte{{1}}, false},
		{"switching off", [][32]byte{{1}}, nil, false},
		{"changing the key", [][32]byte{{1}}, [][32]byte{{2}}, true},
	} {
		a := socketlessCache(t, func(cfg *Config) { cfg.Keys = tt.from })
		if err := a.SetKeys(tt.to); (err == nil) != tt.allowed {
			t.Errorf("%s = %v, want success = %v", tt.name, err, tt.allowed)
		}
	}
}

func TestLeaseIsMeasuredByTheHostsClockByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := socketlessMaster(t, func(cfg *Config) { cfg.Lease = func() time.Duration { return 0 } })
		time.Sleep(time.Second)

		wantCallResult(t, "Put with an expired lease", a.named().Put(t.Context(), "k", nil), ErrNotMaster)
	})
}

func TestLongLoopYieldsTheLockToOtherCallers(t *testing.T) {
	c := idleCache()
	c.mu.Lock()
	defer c.mu.Unlock()

	served := make(chan Pos, 1)
	go func() { served <- c.Pos() }()

	await(t, "the other caller gets the lock", func() bool {
		c.yieldLock(entriesPerLock)
		return len(served) > 0
	})
}

func TestFullEventQueueAcceptsOnlyTheEventsOfTheElection(t *testing.T) {
	delivered := map[EventType]int{}
	queue := &eventQueue{onEvent: func(e Event) { delivered[e.Type]++ }, wake: newSignal()}
	for range maxEvents + 1 {
		queue.put(Event{Type: EventMember})
	}
	queue.put(Event{Type: EventDeposed})

	queue.run(impatientContext())
	if delivered[EventMember] != maxEvents || delivered[EventDeposed] != 1 {
		t.Errorf("delivered events = %v, want %d of members and the deposition", delivered, maxEvents)
	}
}
