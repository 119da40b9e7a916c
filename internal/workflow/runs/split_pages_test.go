package runs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// The master is cut off from the receiver, and fills a page with its errors. The other side charges meanwhile, and
// writes a page with the same number.
func TestRunIsAdoptedWithItsOwnPages(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))

	for name, tt := range map[string]struct {
		runs, resultSize int
		endsThere        bool
		failure          string
	}{
		"it goes on":    {1, pageThreshold, false, strings.Repeat("e", pageThreshold)},
		"it is done":    {1, pageThreshold, true, strings.Repeat("e", pageThreshold)},
		"many are done": {20, 60 << 10, true, "down"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newSplitPair(t, 1000)
				a, b := p.sides[0], p.sides[1]
				var isHealed atomic.Bool
				var repeats atomic.Int32
				for _, s := range p.sides {
					charge := func(context.Context) (string, error) {
						if isHealed.Load() {
							repeats.Add(1)
						} else if s == b {
							return "", fmt.Errorf("%w: %s", errDown, tt.failure)
						}
						return strings.Repeat("x", tt.resultSize), nil
					}
					s.workflows = []flow.Definition{flow.Define("w", func(ctx context.Context, _ any) (int, error) {
						retries := []flow.StepOption{flow.Attempts(1000), flow.Backoff(2 * time.Second)}
						receipt, err := flow.Step(ctx, "charge", charge, retries...)
						if err == nil && !tt.endsThere {
							_, err = flow.Signal[bool]("paid").Receive(ctx, 24*time.Hour)
						}
						return len(receipt), err
					})}
				}

				p.follow(b, a, p.promote(a))
				term := p.split()
				for i := range tt.runs {
					p.must(a.engine.Start(t.Context(), named(fmt.Sprint(i))))
					p.must(b.engine.Start(t.Context(), named(fmt.Sprint(i))))
				}
				time.Sleep(20 * time.Second)
				if rec, _ := b.engine.store.load(keyOf(named("0"))); tt.runs == 1 && rec.Pages == 0 {
					t.Fatal("the master's run has no page, want at least one")
				}

				p.heal(term)
				isHealed.Store(true)
				p.wantLost()

				for i := range tt.runs {
					id := fmt.Sprint(i)
					if !tt.endsThere {
						paid := flowapi.Signal{Workflow: "w", ID: id, Name: "paid", Key: "k", Value: []byte("true")}
						p.must(b.engine.Send(t.Context(), paid))
					}

					outcome, err := b.engine.Wait(t.Context(), named(id))
					p.must(err)
					if string(outcome.Result) != fmt.Sprint(tt.resultSize) || repeats.Load() > 0 {
						t.Fatalf("the run %s ends as %+v after %d repeated charges, want the result %d and none",
							id, outcome, repeats.Load(), tt.resultSize)
					}
				}
			})
		})
	}
}

// Both sides fill a page of the same number, and the run then fails on the master.
func TestFailedRunIsComparedWithTheOtherSidesPages(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))

	for name, tt := range map[string]struct {
		theirError string
		lost       []string
	}{
		"it has failed alike":     {"declined", nil},
		"it has failed otherwise": {"expired", []string{"flow/w/1"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newSplitPair(t, 1000)
				a, b := p.sides[0], p.sides[1]
				for s, failure := range map[*splitSide]string{a: tt.theirError, b: "declined"} {
					fetch := func(context.Context) (string, error) { return strings.Repeat("x", pageThreshold), nil }
					charge := func(context.Context) (int, error) { return 0, flow.Permanent(errors.New(failure)) }
					s.workflows = []flow.Definition{flow.Define("w", func(ctx context.Context, _ any) (int, error) {
						if _, err := flow.Step(ctx, "fetch", fetch); err != nil {
							return 0, err
						}
						return flow.Step(ctx, "charge", charge)
					})}
				}

				p.follow(b, a, p.promote(a))
				term := p.split()
				for _, s := range p.sides {
					p.must(s.engine.Start(t.Context(), named("1")))
					time.Sleep(time.Second)
					if rec, _ := s.engine.store.load(keyOf(named("1"))); rec.Pages == 0 || rec.State != flowapi.Failed {
						t.Fatalf("the run is %s with %d pages, want it failed with a page", rec.State, rec.Pages)
					}
				}

				p.heal(term)
				p.wantLost(tt.lost...)
			})
		})
	}
}

// pagedRun returns the entries of a run in flight whose only step has returned a result of the given size.
func pagedRun(t *testing.T, resultSize int) cachetypes.Side {
	entries := map[string][]byte{}
	s := store{put: func(_ context.Context, key string, value []byte, _ bool) (cachetypes.Pos, error) {
		entries[key] = bytes.Clone(value)
		return cachetypes.Pos{}, nil
	}}

	rec := &Record{Header: Header{Format: format, State: flowapi.Running}}
	rec.Message.ID = keyOf(named("1"))
	rec.add(Event{Type: EventStarted})
	rec.add(Event{Type: EventCompleted, Step: "fetch#1", Value: bytes.Repeat([]byte("1"), resultSize)})
	if _, err := s.save(rec); err != nil || rec.Pages != 1 {
		t.Fatalf("the run is saved with %d pages and the error %v, want one page", rec.Pages, err)
	}
	return cachetypes.Side{Value: entries[rec.Message.ID], Part: func(key string) []byte { return entries[key] }}
}

// A master has died after it had logged the other side's page, and before it had logged their record.
func TestInterruptedAdoptionOfARunIsCompleted(t *testing.T) {
	theirs := pagedRun(t, 2*pageThreshold)
	ours := pagedRun(t, pageThreshold)
	ours.Part = theirs.Part

	verdict := runOwner{}.Compare(ours, theirs)
	if len(verdict.Writes) != 2 || !bytes.Equal(verdict.Writes[1].Value, theirs.Value) {
		t.Errorf("the verdict has %d writes, want the other side's page and record", len(verdict.Writes))
	}
}

func TestRunIsRevivedOnlyWithItsPages(t *testing.T) {
	theirs := pagedRun(t, pageThreshold)
	ours := cachetypes.Side{IsMissing: true, Part: theirs.Part}
	if verdict := (runOwner{}).Compare(ours, theirs); verdict != nil {
		t.Errorf("with its page the run gets the verdict %+v, want none", verdict)
	}

	ours.Part = func(string) []byte { return nil }
	if verdict := (runOwner{}).Compare(ours, theirs); verdict == nil || !verdict.IsLost {
		t.Errorf("without its page the run gets the verdict %+v, want it lost", verdict)
	}
}
