package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// ship delivers a message whose effect returns the given error.
func (n *tinyNode) ship(id string, result error) error {
	return n.program.Workflow("orders").Deliver(n.t.Context(), id, func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (int, error) { return 1, result })
		return err
	})
}

func TestStoryComesLastAndStaysOutOfTheArchive(t *testing.T) {
	withTinyMaster(t, nil, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		succeeds(t, a.ship("once", nil))
		if m, _ := a.mirror.Get("once"); m.story != nil {
			t.Errorf("a first attempt stores %q", m.story)
		}
		_ = a.ship("twice", io.EOF)
		succeeds(t, a.mirror.ledger.Cancel("twice"))
		m, _ := a.mirror.Get("twice")
		with, _ := m.MarshalBinary()
		m.story = nil
		without, _ := m.MarshalBinary()
		if !bytes.HasPrefix(with, append(without, storyTag)) {
			t.Errorf("%q does not continue %q", with, without)
		}
		got, _ := summarize(with)
		if want, _ := summarize(without); !bytes.Equal(got.Outcome, want.Outcome) {
			t.Errorf("the archive gets %q, want %q", got.Outcome, want.Outcome)
		}
	})
}

func TestStoryGivesWayWhenMemoryIsFull(t *testing.T) {
	small := func(cfg *cache.Config) { cfg.MaxBytes = 16 << 20 }
	withTinyMaster(t, small, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		put := func(n, size int) error {
			time.Sleep(10 * time.Millisecond)
			_, err := a.mirror.named.Write(t.Context(), fmt.Sprint(n), make([]byte, size), true)
			return err
		}
		closed := errors.New(strings.Repeat("closed", 100))
		_ = a.ship("o-17", closed)
		const entries = 150
		for n := range entries {
			succeeds(t, put(n, 0))
		}
		for n, size := 0, 128<<10; size > 0 && n < entries; n++ { // only growing entries can use all of the memory
			if put(n, size) != nil {
				size /= 2
			}
		}
		_ = a.ship("o-17", closed)
		if m, _ := a.mirror.Get("o-17"); m.story != nil || m.Attempts != 2 {
			t.Errorf("after %d attempts the story has %d bytes", m.Attempts, len(m.story))
		}
		succeeds(t, a.ship("o-17", nil))
	})
}

// A master gives up half-done messages when those in flight cannot double, so their stories must not cause that.
func TestStoriesOfAnOutageLeaveRoomForItsMessages(t *testing.T) {
	small := func(cfg *cache.Config) { cfg.MaxBytes, cfg.MaxInFlight = 16<<20, 100_000 }
	withTinyMaster(t, small, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		closed := errors.New(strings.Repeat("closed", 70))
		for n := range 1200 {
			for range 4 {
				if err := a.ship(fmt.Sprint("o-", n), closed); !errors.Is(err, closed) {
					t.Fatalf("message %d: %v", n, err)
				}
			}
			if !a.mirror.named.CanDouble() {
				t.Fatalf("memory is short after %d messages", n)
			}
		}
		if m, _ := a.mirror.Get("o-0"); m.story == nil {
			t.Error("the first message has no story")
		}
	})
}
