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
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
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
		if m := a.envelope("once"); m.Story() != nil {
			t.Errorf("a first attempt stores %q", m.Story())
		}
		_ = a.ship("twice", io.EOF)
		succeeds(t, a.mirror.ledger.Cancel("twice"))
		m := a.envelope("twice")
		m.DropTrace() // Only the trace follows the story.
		with, _ := m.MarshalBinary()
		m.SetStory(nil)
		without, _ := m.MarshalBinary()
		const storyTag = 10
		if !bytes.HasPrefix(with, append(without, storyTag)) {
			t.Errorf("%q does not continue %q", with, without)
		}
		got, _ := codec.Summarize(with)
		if want, _ := codec.Summarize(without); !bytes.Equal(got.Outcome, want.Outcome) {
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
		if m := a.envelope("o-17"); len(m.Story()) > 0 || m.Attempts != 2 {
			t.Errorf("after %d attempts the story has %d bytes", m.Attempts, len(m.Story()))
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
		if m := a.envelope("o-0"); len(m.Story()) == 0 {
			t.Error("the first message has no story")
		}
	})
}

// errTooMany is the error of a receiver that limits the rate. It is longer than the record of a done message.
var errTooMany = errors.New(strings.Repeat("too many requests ", 8))

// withSmallMemory runs a test on a master whose map leaves 768 KiB for messages, which is the least.
func withSmallMemory(t *testing.T, maxEntries int, test func(*tinyNode)) {
	change := func(cfg *cache.Config) {
		cfg.Caches[0].MaxEntries = maxEntries
		cfg.Caches[0].MessagesOnly = true
		cfg.MaxBytes = 16 << 20
		cfg.RingBytes = 4 << 20
		cfg.Maps = &cache.Maps{}
	}
	withTinyMaster(t, change, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		for n := 0; a.mirror.cacheFill().MaxBytes > 768<<10; n++ {
			time.Sleep(10 * time.Millisecond)
			_, err := a.mirror.named.Write(t.Context(), fmt.Sprint("ballast-", n), make([]byte, 64<<10), false)
			succeeds(t, err)
		}
		test(a)
	})
}

// shipAfterFailures delivers a message until it is done, after the given number of failures.
func (n *tinyNode) shipAfterFailures(id string, failures int) {
	for range failures {
		err := n.ship(id, errTooMany)
		if !errors.Is(err, errTooMany) {
			n.t.Fatalf("the delivery of %s returned %v, want %v", id, err, errTooMany)
		}
	}
	succeeds(n.t, n.ship(id, nil))
}

// envelope returns a stored message.
func (n *tinyNode) envelope(id string) codec.Envelope {
	msg, _ := n.mirror.Get(id)
	return msg.envelope()
}

// story returns the story of a stored message.
func (n *tinyNode) story(id string) record.Story {
	return codec.StoryOf(new(new(n.envelope(id)).Record()))
}

// fillTwice stores done messages until the cache has been full for as long as it took to fill it. It returns how many
// the cache had after its first eviction, and how many it has in the end.
func (n *tinyNode) fillTwice(store func(id string)) (atFirst, inTheEnd int) {
	for i := 0; atFirst == 0 || i < 2*atFirst; i++ {
		store(fmt.Sprintf("order-%06d", i))

		inTheEnd = n.mirror.cacheFill().Records
		if atFirst == 0 && inTheEnd <= i {
			atFirst = inTheEnd
		}
	}
	return atFirst, inTheEnd
}

func TestStoriesDisplaceNoIDs(t *testing.T) {
	var want int
	withSmallMemory(t, 0, func(a *tinyNode) {
		a.shipAfterFailures("sample", 1)
		sample := a.envelope("sample")
		sample.SetStory(nil)

		_, want = a.fillTwice(func(id string) {
			sample.ID = id
			_, err := a.mirror.put(&sample)
			succeeds(a.t, err)
		})
	})

	withSmallMemory(t, 100_000, func(a *tinyNode) {
		atFirst, inTheEnd := a.fillTwice(func(id string) { a.shipAfterFailures(id, 2) })
		if 100*atFirst < 97*want || 100*inTheEnd < 98*want {
			t.Errorf("the cache had %d ids when it became full and %d in the end, want about %d",
				atFirst, inTheEnd, want)
		}
	})
}

func TestStoryIsKeptWhileMemoryIsAmple(t *testing.T) {
	const messages = 600
	for name, c := range map[string]struct {
		maxEntries int
		failEvery  int // each nth message fails once
		isDropped  bool
	}{
		"the count is the limit": {maxEntries: 200, failEvery: 1},
		"failures are rare":      {failEvery: 300},
		"failures are common":    {failEvery: 1, isDropped: true},
	} {
		withSmallMemory(t, c.maxEntries, func(a *tinyNode) {
			var dropped int
			for n := 1; n <= messages; n++ {
				if n%c.failEvery != 0 {
					a.shipAfterFailures(fmt.Sprint(n), 0)
					continue
				}

				a.shipAfterFailures(fmt.Sprint(n), 1)
				story := a.story(fmt.Sprint(n))
				if story.Dropped == (len(story.Attempts) == 2) {
					a.t.Fatalf("%s: story %d = %+v, want both attempts or the mark of a drop", name, n, story)
				}
				if story.Dropped {
					dropped++
				}
			}

			if (dropped > 0) != c.isDropped {
				t.Errorf("%s: %d stories were dropped, want any: %v", name, dropped, c.isDropped)
			}
		})
	}
}

// Messages that nobody delivers again stay in flight, and no later write drops their stories.
func TestStoriesInFlightKeepToTheirShare(t *testing.T) {
	withSmallMemory(t, 0, func(a *tinyNode) {
		var stored int64
		for n := range 300 {
			err := a.ship(fmt.Sprint(n), errTooMany)
			if !errors.Is(err, errTooMany) {
				a.t.Fatalf("delivery %d returned %v, want %v", n, err, errTooMany)
			}

			msg := a.envelope(fmt.Sprint(n))
			if !codec.IsSpareStory(msg.Story()) {
				stored += int64(len(msg.Story()))
			}
		}

		share := a.mirror.cacheFill().MaxBytes / storyShare
		if stored == 0 || stored > share {
			t.Errorf("the stories take %d bytes, want 1 to %d", stored, share)
		}
	})
}
