package messages

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// search returns a line for each thing that the next search of s finds. It omits times, which are not exact.
func (m *master) search(s *Sweeper) (lines []string) {
	leftovers, _ := s.classifyAll(m.API)
	for _, l := range leftovers {
		lines = append(lines, fmt.Sprint("leftover ", l.id, l.age > stuck.LeftoverTime))
	}
	for id := range m.idle.Load().ids {
		lines = append(lines, "idle "+id)
	}
	for _, doubts := range m.swept.inFlight {
		for _, d := range slices.Concat(doubts.certain, doubts.conditional) {
			lines = append(lines, "doubt "+d.Key)
		}
	}

	found := s.Findings(shell.Target{})
	for _, f := range slices.Concat(found.Problems, found.Advice) {
		lines = append(lines, f.Of)
	}
	slices.Sort(lines)
	return lines
}

func TestSweeperFindsWhatANewOneFinds(t *testing.T) {
	t.Parallel()
	histories := uint64(system.Count(300, 600))
	m := newMaster(t)
	for seed := range histories {
		m.playHistory(seed)
	}

	s := &Sweeper{Room: 1e6}
	dice := rand.New(rand.NewPCG(1, 2))
	for round, seconds := range []int{0, 20, 50, 70, 90, 150, 400, 1000, 1100, 86000, 86100, 86500} {
		m.clockOffset = time.Duration(seconds) * time.Second
		if round%2 == 0 {
			m.playHistory(dice.Uint64N(histories + 100))
		}

		// The real time passes too, so a new Sweeper searches before and after.
		before := m.search(&Sweeper{Room: 1e6})
		got := m.search(s)
		want := m.search(&Sweeper{Room: 1e6})
		if slices.Equal(before, want) && !slices.Equal(got, want) {
			t.Fatalf("after %v the search finds\n%q, want\n%q", m.clockOffset, got, want)
		}
	}
}

func TestSweeperNoticesWhatWritesNoMessage(t *testing.T) {
	m := newMaster(t)
	s := &Sweeper{Room: 100}
	expect := func(when string, want ...string) {
		t.Helper()
		if got := m.search(s); !slices.Equal(got, want) {
			t.Errorf("%s the search finds %q, want %q", when, got, want)
		}
	}

	program := m.cfg.Ledger.NewSession()
	program.Post(&call.Begin{Source: record.Repeats, Workflow: "orders", Message: "o-17"})
	program.Post(&call.Effect{Name: "charge"})
	program.Post(&call.EffectEnd{Name: "charge", Outcome: call.Completed})
	m.clockOffset = 5 * time.Minute
	expect("during the delivery")

	program.Close()
	expect("after the program's death", "orders is half done")

	consumer := m.cfg.Notices.Open()
	m.must(consumer.Note(&call.Source{State: call.Reading, Workflow: "orders", Redelivery: time.Hour}))
	expect("during the broker's pause")

	m.clockOffset = time.Hour
	expect("after that pause", "orders is half done")
}

func TestSweeperReadsNoRestingMessageAgain(t *testing.T) {
	t.Parallel()
	m := newMaster(t)
	for i := range 600 {
		m.charge(fmt.Sprint(i), io.EOF)
	}

	s := &Sweeper{Room: 1e6}
	expect := func(when string, maxReads uint64, inDoubt int) {
		t.Helper()
		before := m.cfg.Cache.Status().Counters.Hits
		s.classifyAll(m.API)
		if reads := m.cfg.Cache.Status().Counters.Hits - before; reads > maxReads {
			t.Errorf("%s the search reads %d messages, want at most %d", when, reads, maxReads)
		}

		want := fmt.Sprintf("(1 of %d such messages)", inDoubt)
		if got := m.DoubtFindings().Advice; len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("%s the advice is %v, want %q in it", when, got, want)
		}
	}

	m.clockOffset = time.Hour
	expect("at first", 600, 600)

	m.clockOffset = 20 * time.Hour
	m.charge("healthy", nil)
	m.start("w", "a run")
	expect("after other work", 0, 600)

	m.charge("7", nil)
	expect("after a success", 256, 599)

	m.must(m.clearReports([]string{"400"}))
	expect("after an acknowledgement", 256, 598)
}

// A publish fence is the record that a publish has begun. In this test, the sweeper searches the cache once. Then the
// master learns that its cache may lack such records from earlier terms. The second search must no longer trust that a
// message without such a record is unpublished.
func TestSweeperNoticesThatFencesMayBeLost(t *testing.T) {
	m := newMaster(t)
	m.leave("unpublished", true, 0)
	m.steps.Release()

	const idle = "idle unpublished"
	s := &Sweeper{Room: 100}
	if got := m.search(s); slices.Contains(got, idle) {
		t.Fatalf("with all fences the search finds %q, want no %q", got, idle)
	}

	m.cfg.TrustedSince = func() uint64 { return 2 }
	if got := m.search(s); !slices.Contains(got, idle) {
		t.Errorf("after the loss the search finds %q, want %q", got, idle)
	}
}
