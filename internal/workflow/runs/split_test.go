package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/profiler"
)

var errDown = errors.New("the receiver is down")

// order delivers a message whose handler has the effects lock, charge and ship. Each effect calls act.
func (s *splitSide) order(t *testing.T, id string, act func(effect string) error) error {
	return s.orders.Deliver(t.Context(), id, func(ctx context.Context) error {
		for _, name := range []string{"lock", "charge", "ship"} {
			_, err := profiler.Effect(ctx, name, "", func(context.Context, string) (bool, error) {
				return true, act(name)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// failAt returns an argument for splitSide.order that fails in one effect.
func failAt(name string, err error) func(string) error {
	return func(effect string) error {
		if effect == name {
			return err
		}
		return nil
	}
}

func TestDeliveryInProgressBeginsNoEffectThatTheOtherSideHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSplitPair(t, 100)
		a, b := p.sides[0], p.sides[1]
		p.follow(b, a, p.promote(a))
		term := p.split()
		_ = a.order(t, "o-1", failAt("ship", errDown)) // The charge completes.

		var ran []string
		act := func(effect string) error {
			ran = append(ran, effect)
			if effect == "lock" {
				p.heal(term)
			}
			return nil
		}
		if err := b.order(t, "o-1", act); err == nil {
			t.Error("the delivery during the repair has succeeded, want it interrupted")
		}

		time.Sleep(time.Second)
		p.must(b.order(t, "o-1", act))
		p.wantLost()
		if want := []string{"lock", "ship"}; !slices.Equal(ran, want) {
			t.Errorf("the master has run %q, want %q", ran, want)
		}
	})
}

func TestAttemptInProgressBeginsNoStepThatTheOtherSideHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSplitPair(t, 100)
		a, b := p.sides[0], p.sides[1]
		ran := make(chan string, 9)
		healed := make(chan struct{})
		for _, s := range p.sides {
			s.workflows = []flow.Definition{flow.Define("w", func(ctx context.Context, _ any) (bool, error) {
				for _, name := range []string{"lock", "charge", "ship"} {
					_, err := flow.Step(ctx, name, func(context.Context) (bool, error) {
						if s == a {
							return true, failAt("ship", errDown)(name)
						}
						<-healed
						ran <- name
						return true, nil
					}, flow.Backoff(time.Minute))
					if err != nil {
						return false, err
					}
				}
				return true, nil
			})}
		}

		// A client starts the run on both sides.
		p.follow(b, a, p.promote(a))
		term := p.split()
		p.must(a.engine.Start(t.Context(), named("1")))
		p.must(b.engine.Start(t.Context(), named("1")))
		time.Sleep(time.Second)
		p.heal(term)
		close(healed)

		outcome, err := b.engine.Wait(t.Context(), named("1"))
		p.must(err)
		p.wantLost()
		if got := fmt.Sprint(outcome.State, " ", <-ran, " ", <-ran, " ", len(ran)); got != "done lock ship 0" {
			t.Errorf("the state, the master's steps and the number of further ones are %q, want done lock ship 0", got)
		}
	})
}

// The master has archived its own end of a message that the other side has charged.
func TestProgressThatTheArchiveLacksIsReported(t *testing.T) {
	declined := profiler.Permanent(errors.New("declined"))
	for name, tt := range map[string]struct {
		ours, theirs func(string) error
		lost         []string
	}{
		"their version is in flight": {failAt("lock", declined), failAt("ship", errDown), []string{"o-1"}},
		"their version has failed":   {failAt("lock", declined), failAt("ship", declined), []string{"o-1"}},
		"the archive has the charge": {failAt("ship", declined), failAt("ship", errDown), nil},
		"the master has completed":   {failAt("", nil), failAt("ship", errDown), nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newSplitPair(t, 10)
				a, b := p.sides[0], p.sides[1]
				p.follow(b, a, p.promote(a))
				_ = a.order(t, "o-1", failAt("lock", errDown)) // These deliveries fail on purpose.
				term := p.split()
				_ = a.order(t, "o-1", tt.theirs)
				_ = b.order(t, "o-1", tt.ours)

				for i := range 50 {
					p.must(b.order(t, fmt.Sprint("later-", i), failAt("", nil)))
				}
				if _, hasRecord := b.mirror.Get("o-1"); hasRecord {
					t.Fatal("the master still has the record, want it archived")
				}

				p.heal(term)
				p.wantLost(tt.lost...)
			})
		})
	}
}

func TestMasterThatDoesNotWorkYetAdoptsASignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSplitPair(t, 100)
		a, b := p.sides[0], p.sides[1]
		p.follow(b, a, p.promote(a))
		p.must(a.engine.Start(t.Context(), named("1")))
		term := p.split()
		b.engine.End()
		p.must(a.engine.Send(t.Context(), flowapi.Signal{Workflow: "w", ID: "1", Name: "paid", Key: "k"}))
		p.heal(term)

		_, events, err := b.engine.Read(named("1"))
		p.must(err)
		p.wantLost()
		if !slices.ContainsFunc(events, func(e Event) bool { return e.Type == EventSignal }) {
			t.Errorf("the master's journal is %+v, want the signal in it", events)
		}
	})
}

func TestAdoptedSignalWakesTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSplitPair(t, 100)
		a, b := p.sides[0], p.sides[1]
		for _, s := range p.sides {
			s.workflows = []flow.Definition{flow.Define("w", func(ctx context.Context, _ any) (bool, error) {
				if _, err := flow.Signal[bool]("paid").Receive(ctx, 24*time.Hour); err != nil {
					return false, err
				}
				ship := func(context.Context) (bool, error) {
					if s == a {
						return false, errDown
					}
					return true, nil
				}
				return flow.Step(ctx, "ship", ship, flow.Attempts(1000), flow.Backoff(5*time.Second))
			})}
		}

		p.follow(b, a, p.promote(a))
		p.must(a.engine.Start(t.Context(), named("1")))
		time.Sleep(10 * time.Second)
		term := p.split()
		paid := flowapi.Signal{Workflow: "w", ID: "1", Name: "paid", Key: "k", Value: []byte("true")}
		p.must(a.engine.Send(t.Context(), paid))
		time.Sleep(time.Second)
		p.heal(term)

		p.wantLost()
		if rec, _ := b.engine.store.load("flow/w/1"); rec.State != flowapi.Done {
			t.Errorf("the run is %s, want it done", rec.State)
		}
	})
}
