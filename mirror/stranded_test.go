package mirror

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// strand lets an inherited message fail.
func (s *side) strand(t *testing.T, id string) {
	t.Helper()
	s.report(t, id, beginAgain)
	s.report(t, id, beginAgain, endFailed)
}

// wantStranded compares the stranded messages, once the evicted ones are restored.
func (s *side) wantStranded(t *testing.T, want ...string) {
	t.Helper()
	s.awaitRestored()
	if got := s.Deliveries().Dropped(); !slices.Equal(got, want) {
		t.Errorf("stranded are %q, want %q", got, want)
	}
}

func (s *side) awaitRestored() {
	for isRestoring := true; isRestoring; runtime.Gosched() {
		s.stranded.mu.Lock()
		isRestoring = s.stranded.leaving != nil
		s.stranded.mu.Unlock()
	}
}

func TestStrandedMessageIsListedByEachMasterUntilItIsCleared(t *testing.T) {
	a, b := pair(t)
	for _, id := range []string{"acknowledged", "cancelled", "completed"} {
		a.strand(t, id)
	}
	a.report(t, "rejected", beginAgain, endFailed)
	a.wantStranded(t, "acknowledged", "cancelled", "completed")

	a.settled(t)
	a.stop()
	b.promote(t, 2)
	b.Reset()
	b.wantStranded(t, "acknowledged", "cancelled", "completed")
	if left := b.InFlight(); len(left) > 0 {
		t.Errorf("the next master inherits %+v", left)
	}

	before, _ := b.Get("acknowledged")
	must(t, b.ledger.AcknowledgeOne("acknowledged"))
	must(t, b.ledger.Cancel("cancelled"))
	b.report(t, "completed", beginAgain, endCompleted)
	b.wantStranded(t)
	if after, _ := b.Get("acknowledged"); after.Updated != before.Updated || after.Epoch != 1 || after.Delivered() {
		t.Errorf("the acknowledgement has changed %+v to %+v", before, after)
	}
}

func TestStrandedMessageStaysListedIfItsNextAttemptIsRefused(t *testing.T) {
	a := start(t, "a", func(cfg *cache.Config) { cfg.MaxInFlight = 1 })
	a.promote(t, 1)
	must(t, a.cache.Internal().AwaitSlaves(t.Context())) // Until then, each listing searches the cache again.
	a.strand(t, "o-1")
	a.report(t, "takes-the-room", beginAgain)
	a.wantStranded(t, "o-1")

	session := a.ledger.NewSession()
	defer session.Close()
	if _, err := session.Call(&call.BeginReport{Workflow: "orders", Message: "o-1"}); !errors.Is(err, cache.ErrFull) {
		t.Fatalf("the next attempt gets %v, want ErrFull", err)
	}
	a.wantStranded(t, "o-1")
}

func TestStrandedMessageIsListedInACacheWithoutReplication(t *testing.T) {
	a := start(t, "a", func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, Eternal: true, LocalPuts: true, LocalUpdates: true}}
	})
	a.promote(t, 1)
	must(t, a.cache.Internal().AwaitSlaves(t.Context()))
	a.wantStranded(t) // This is the term's only search.

	a.strand(t, "o-1")
	a.wantStranded(t, "o-1")
}

func TestStrandedMessagesOutlastEvictionWithinTheirShare(t *testing.T) {
	a := startSmall(t)
	a.strand(t, "first")
	a.strand(t, "second")
	for i := range 50 {
		a.report(t, fmt.Sprint(i), beginAgain, endCompleted)
		a.awaitRestored()
	}

	a.wantStranded(t, "second")
	if m, _ := a.Get("second"); m.Error != "no stock" || m.Attempts != 2 {
		t.Errorf("the message is restored as %+v", m)
	}
}

// The instance asks for the list all the time, and no message is recorded while entries are read for it.
func TestListOfManyStrandedMessagesReadsOnlySomeOfThem(t *testing.T) {
	a, _ := pair(t)
	allocations := func(from, to int) float64 {
		for i := from; i < to; i++ {
			a.strand(t, fmt.Sprint(i))
		}
		a.settled(t)
		return testing.AllocsPerRun(3, func() { a.Deliveries().Dropped() })
	}

	few := allocations(0, maxStranded)
	if many := allocations(maxStranded, 3*maxStranded); many > 2*few {
		t.Errorf("three times as many messages take %v allocations in place of %v", many, few)
	}

	a.report(t, "999", beginAgain, endCompleted) // This id is sorted last.
	if got := len(a.Deliveries().Dropped()); got != 3*maxStranded-1 {
		t.Errorf("%d messages are listed after one of %d has completed", got, 3*maxStranded)
	}
}
