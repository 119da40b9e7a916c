package messages

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

var histories = flag.Uint64("histories", uint64(system.Count(100, 300)), "how many histories each model plays")

// TestStatusListAndShowAgree plays the sagas of the deliveries' model on a real cache. Each history has a message and a
// workflow of its own, which are named after its seed.
func TestStatusListAndShowAgree(t *testing.T) {
	t.Parallel()
	m, seen := newMaster(t), map[string]int{}
	for seed := range *histories {
		m.playHistory(seed)
	}
	m.takeOver(2)
	m.FindLooseEnds(t.Context())
	// The last round gives up all leftovers.
	for i, ahead := range []time.Duration{0, 90 * time.Second, time.Hour, time.Hour} {
		reported := m.reportedAfter(ahead, []int{1e6, 1e6, 1e6, 0}[i])
		for _, a := range m.both() {
			a.clockOffset = ahead
			listed := map[string]string{}
			q := admin.MessageQuery{State: delivery.StateUnfinished, Limit: 1e6}
			for _, d := range a.List(t.Context(), q).Messages {
				listed[d.ID] = d.Unfinished
			}
			for seed := range *histories {
				id := fmt.Sprint(seed)
				d, err := a.Show(t.Context(), admin.MessageRef{ID: id}, true)
				m.must(err)
				if seen[d.Unfinished]++; d.Unfinished != listed[id] || !agrees(&d, reported[id]) {
					t.Errorf("history %s in round %d: status says %q, ls %q, and show %q: %s",
						id, i, reported[id], listed[id], d.Unfinished, d.Now)
				}
			}
		}
	}
	t.Log(seen)
	for _, label := range []string{"", "fails", "is half done", "has not ended", "owes an undo", "is not taken up",
		"has a loose end", "was dropped", "was dropped after an undo", "is being undone"} {
		if seen[label] == 0 {
			t.Errorf("no message %s", label)
		}
	}
}

// agrees compares the description of a message with what the status says about it.
func agrees(d *admin.MessageDetail, status string) bool {
	switch {
	case d.Unfinished == "", d.Unfinished == "is being undone":
		return status == ""
	case strings.Contains(status, "undo them") && strings.Contains(d.Now, "It is undone"):
		return false
	}
	return strings.Contains(status, d.Unfinished+":")
}

// reportedAfter returns what the status says about each workflow after some time.
func (m *master) reportedAfter(ahead time.Duration, room int) map[string]string {
	var unclaimed Unclaimed
	m.clockOffset = 0
	m.idleMessages()
	unclaimed.Problems(m.API, true)
	m.clockOffset = ahead
	m.idleMessages()
	texts, s := map[string]string{}, Sweeper{Room: room}
	if unclaimed.Problems(m.API, true) != nil {
		for id := range unclaimed.watched {
			texts[id] = "is not taken up:"
		}
	}
	for range 2 { // the second sweep sees what the first has dropped
		s.nextSearch = time.Time{}
		s.Sweep(m.t.Context(), m.API)
	}
	swept, loose := s.Findings(shell.Target{}), m.LooseEnds()
	for _, f := range slices.Concat(swept.Problems, swept.Advice, loose.Problems, loose.Advice) {
		workflow, label, _ := strings.Cut(f.Of, " ")
		texts[workflow] += label + ": " + f.Text
	}
	return texts
}

// playHistory delivers a saga a few times. Its receivers fail and refuse, its stock changes, terms end in its effects,
// and an operator cancels and retries it.
func (m *master) playHistory(seed uint64) {
	dice, id := rand.New(rand.NewPCG(seed, 0)), fmt.Sprint(seed)
	outcome := func() error {
		return []error{nil, nil, nil, io.EOF, io.EOF, profiler.Permanent(io.EOF), errCutOff}[dice.IntN(7)]
	}
	saga := func(ctx context.Context) error {
		if err := m.effect(ctx, "charge", outcome()); err != nil {
			return err
		}
		err := profiler.Permanent(errors.New("sold out"))
		if dice.IntN(4) > 0 {
			err = m.effect(ctx, "ship", outcome())
		}
		if profiler.IsPermanent(err) && seed%4 > 0 {
			refund := func(context.Context, string) error { return m.receive(outcome()) }
			return errors.Join(err, profiler.Undo(ctx, "refund", "", refund))
		}
		return err
	}
	for n := range 1 + dice.IntN(5) {
		ctx := m.t.Context()
		if seed%3 == 0 {
			ctx = delivery.WithExchange(ctx, new(delivery.Exchange))
		}
		_ = m.profiler.Workflow(id).Deliver(ctx, id, saga)
		if f, _ := m.get(id); n == 0 && f.Cached.InFlight && seed%2 == 0 {
			m.backdate(id, 20*time.Minute)
		}
		switch dice.IntN(12) {
		case 0:
			_ = m.cfg.Ledger.Cancel(id) // it may be done
		case 1, 2, 3:
			_ = m.cfg.Ledger.Retry(id) // it may be in flight
		}
	}
}
