package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// rewriteAs050 drops the flags of effects that release 0.5.0 does not store.
func rewriteAs050(t *testing.T, c *memory.Cluster) {
	r, store := c.Records()[0], c.Promote(false)
	for i, e := range r.Effects {
		r.Effects[i] = record.Effect{Name: e.Name, ID: e.ID, State: e.State, Tries: e.Tries, Result: e.Result}
	}
	if err := errors.Join(store.Save(&r), store.Commit()); err != nil {
		t.Fatal(err)
	}
}

// Each case has the scripts of a message's deliveries, and then its loose end and its effects without an outcome.
func TestWhichEffectsHaveNoKnownOutcome(t *testing.T) {
	many := ""
	for i := range 40 {
		many += fmt.Sprintf(" parcel#%d? parcel#%[1]d ", i)
	}

	for scripts, want := range map[string]string{
		"track? charge!":                       " []",
		"track?; charge!":                      " []",
		"flight? car? hotel! -refund reject":   "flight [flight car]",
		"flight? car -cancel reject":           "flight [flight]",
		"flight? -cancel ok":                   "flight [flight]",
		"flight? -cancel again; reject":        "cancel [flight]",
		"flight?; train":                       "flight [flight]",
		"flight?; again; flight":               " []",
		"flight?;" + many:                      "flight [flight]",
		many + "flight?;" + many + "ok":        "flight [flight]",
		"mail? ship":                           " []",
		"mail? card! invoice":                  " []",
		"mail? ship reject":                    " []",
		"mail?; mail? ship":                    " []",
		"book#1? -cancel#1 reject":             " []",
		"book#1? -cancel#1 -refund#1 reject":   " []",
		"book#1? book#2? -cancel#1 reject":     "book [book2]",
		"book#1? pay#1 -cancel#1 reject":       "book [book1]",
		"book#1? -cancel#1?":                   " [book1 cancel1]",
		"quote/cache? -cancel reject":          " []",
		"quote/cache! fee/tax? -cancel reject": " []",
		"trip!/flight? -cancel reject":         "flight [flight]",
		"trip!/flight? ok":                     " []",
		"ship label again; ship":               "label []",
		"ship/label again; 0.5.0; ship":        " []",
		"ship/label? again; 0.5.0; ship":       " []",
		"ship/label again; 0.5.0; reject":      "ship []",
		"pay ship?; 0.5.0; pay -refund reject": "ship [ship]",
		"charge?; late status":                 " []",
		"charge?; again; late status":          "charge [charge]",
		"letter stop ok":                       " []",
		"stop letter reject":                   "(inner delivery) []",
		"stop letter; letter":                  " []",
		"late/letter ok":                       " []",
		"letter/mail? ok":                      " []",
		"letter/-recall? ok":                   " []",
	} {
		c, s := new(memory.Cluster), new(saga)
		for script := range strings.SplitSeq(scripts, ";") {
			switch strings.TrimSpace(script) {
			case "0.5.0":
				rewriteAs050(t, c)
			case "late status": // httphook adds the status that Echo writes after the handler
				ctx := delivery.WithExchange(t.Context(), &delivery.Exchange{Reply: delivery.Reply{Cut: true}})
				reject := func(context.Context) error { return profiler.Permanent(errClosed) }
				_ = s.program.Workflow("orders").Deliver(ctx, "o-17", reject)
			default:
				s.deliver(t, c, script)
			}
		}

		r, unknown := c.Records()[0], []string{}
		for _, e := range r.Unknown() {
			unknown = append(unknown, e.Name+e.ID)
		}
		if got := fmt.Sprint(codec.LooseText(r.Loose), " ", unknown); got != want {
			t.Errorf("%.60q gives %q, want %q", scripts, got, want)
		}
	}
}

func TestOwedUndoRunsDespiteItsEndedContext(t *testing.T) {
	type traceKey struct{}
	cancelMessage := func(l *ledger.Ledger) { _ = l.Cancel("o-17") }
	for _, tt := range []struct {
		timeout     time.Duration
		afterSecond func(*ledger.Ledger)
		want        string
	}{
		{time.Minute, func(*ledger.Ledger) {}, "1m0s context deadline exceeded"},
		{0, func(*ledger.Ledger) {}, "5m0s context deadline exceeded"},
		{time.Minute, cancelMessage, "1s it was cancelled"},
		{0, (*ledger.Ledger).End, "1s cache: this instance is not the master"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, l := masterOf(new(memory.Cluster), false)
			got, began := "", time.Now()
			refund := func(ctx context.Context, _ string) error {
				time.AfterFunc(time.Second, func() { tt.afterSecond(l) })
				<-ctx.Done()
				got += fmt.Sprintf("%v %v %v", ctx.Value(traceKey{}), time.Since(began), context.Cause(ctx))
				return nil
			}

			handle := func(ctx context.Context) error {
				ctx, cancel := context.WithTimeout(context.WithValue(ctx, traceKey{}, "traced"), tt.timeout)
				cancel()
				_ = profiler.Undo(ctx, "refund", "", refund)
				return profiler.Undo(ctx, "refund", "", refund) // the first call does not make it an earlier one
			}

			for i, want := range []string{"", "traced " + tt.want} {
				_ = p.Workflow("orders", profiler.Timeout(5*time.Minute)).Deliver(t.Context(), "o-17", handle)
				if got != want {
					t.Errorf("delivery %d gives %q, want %q", i+1, got, want)
				}
			}
			time.Sleep(2 * time.Hour) // for the timers of the leases
		})
	}
}

func TestOwedUndoEndsWithAContextThatWasLive(t *testing.T) {
	c, s := new(memory.Cluster), new(saga)
	s.deliver(t, c, "-refund?")
	err := s.program.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return profiler.Undo(ctx, "refund", "", func(ctx context.Context, _ string) error {
			cancel()
			return ctx.Err()
		})
	})
	wantText(t, err, "canceled")
}

func TestErrorNamesTheEffectBeforeAnOwedUndo(t *testing.T) {
	c, s := new(memory.Cluster), new(saga)
	s.deliver(t, c, "flight? -refund?")
	for script, want := range map[string]string{
		"screen": `the effect "screen" cannot run before it`,
		"flight": `the effect "flight" cannot run before it`,
		"reject": "has not called it again; deliver",
	} {
		s.deliver(t, c, script)
		wantText(t, errors.New(c.Records()[0].Error), want)
	}
}

func TestOnceRefusesAMessageThatOwesAnUndo(t *testing.T) {
	c, s := new(memory.Cluster), new(saga)
	check := func(workflow string, want bool) {
		t.Helper()
		err := s.program.Workflow(workflow, profiler.Once()).Do(t.Context(), "o-17", returning(errClosed))
		if e, refused := errors.AsType[*profiler.DuplicateError](err); refused != want || want && e.Done {
			t.Errorf("Do returns %v", err)
		}
	}
	s.deliver(t, c, "charge again")
	check("orders", false)
	s.deliver(t, c, "charge -refund?")
	check("orders", true)
	check("audit", false)
	s.deliver(t, c, "again")
	_ = s.master.Cancel("o-17")
	check("orders", false)
}
