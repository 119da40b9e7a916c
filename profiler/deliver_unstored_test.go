package profiler_test

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// writeOnly cannot be read back from its JSON.
type writeOnly int

func (writeOnly) MarshalJSON() ([]byte, error) { return []byte(`"text"`), nil }

// payment loses its amount in JSON.
type payment struct {
	Receipt string
	cents   int
}

// stampedReceipt has the MarshalJSON of its time, which leaves the receipt out.
type stampedReceipt struct {
	time.Time
	Receipt string
}

// charging returns a function that calls the effect "charge" with this result, and returns its error.
func charging[T any](result T) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := effectWith(ctx, "charge", result, nil)
		return err
	}
}

func TestResultThatCannotBeStoredGivesItsMessageUp(t *testing.T) {
	for why, charge := range map[string]func(context.Context) error{
		"value.cents":         charging(payment{"r", 1999}),
		"value[] of the type": charging(map[string]any{"id": int64(1<<53 + 1)}),
		"are not UTF-8":       charging("M\xfcller"),
		"value.Receipt":       charging(stampedReceipt{time.Now(), "r"}),
		"cannot be read back": charging(writeOnly(7)),
		"NaN":                 charging(math.NaN()),
		"the limit is 65536":  charging(strings.Repeat("x", ledger.MaxResults)),
	} {
		showRule(t, why, func(r *rig) {
			err := r.deliver(func(ctx context.Context) error {
				err := charge(ctx)
				r.contains(err, why)
				r.equal(profiler.IsPermanent(err), false)

				// The handler ignores the error.
				r.contains(shipping(r.never)(ctx), why)
				r.contains(undoWith(ctx, "refund", r.never), why)
				r.contains(r.p.Workflow("mails").Deliver(ctx, "m-1", r.never), why)
				return nil
			})

			r.equal(profiler.IsPermanent(err), true)
			r.equal(new(r.record()).LacksResult(), true)
			r.contains(r.deliver(r.never), why)

			r.equal(r.ledger.Retry("o-1"), nil)
			r.equal(r.deliver(charging("mended")), nil)
			r.equal(r.record().Effects[0].Tries, uint32(2))
		})
	}
}

func TestRulesOfUnstoredResults(t *testing.T) {
	lossy := charging(payment{"r", 1999})

	showRule(t, "a request is given up too, and its response is not stored", func(r *rig) {
		for _, handle := range []func(context.Context) error{lossy, r.never} {
			x := &delivery.Exchange{Fingerprint: "a", Reply: delivery.Reply{Head: []byte("200")}}
			r.equal(profiler.IsPermanent(r.exchange(x, handle)), true)
			r.equal(x.Replayed && x.SetAside && len(x.Stored.Head) == 0, true)
		}
	})

	showRule(t, "the limit of given-up messages does not apply", func(r *rig) {
		for i := range ledger.MaxGivenUp + 1 {
			id := strings.Repeat("o", i+1)
			_ = r.orders.Deliver(r.Context(), id, lossy)
			r.contains(r.orders.Deliver(r.Context(), id, r.never), "given up")
		}
	})

	showRule(t, "an effect that ignores such a result inside it does not complete", func(r *rig) {
		_ = r.deliver(shipping(func(ctx context.Context) error {
			_ = lossy(ctx)
			r.contains(effect(ctx, "label", "", r.never), "not stored")
			return nil
		}))
		r.equal(r.record().Effects[0].State, record.EffectFailed)
	})

	showRule(t, "the messages around it are given up too, so that no fallback begins", func(r *rig) {
		paying := func(bank string, fn handler) handler {
			return func(ctx context.Context) error {
				if r.p.Workflow(bank).Deliver(ctx, "pay-1", fn) != nil {
					return effect(ctx, "second bank", "", r.never)
				}
				return nil
			}
		}

		for range 2 { // A retry of the outermost message alone does not help.
			r.contains(r.deliver(paying("gateway", paying("bank", lossy))), `"pay-1" of the workflow "gateway"`)
			r.equal(new(r.store.Load("o-1")).LacksResult(), true)
			r.equal(r.ledger.Retry("o-1"), nil)
		}
	})

	showRule(t, "the message is given up before the handler goes on", func(r *rig) {
		_ = r.deliver(func(ctx context.Context) error {
			err := lossy(ctx)
			r.equal(new(r.store.Load("o-1")).Stage(), record.StageGivenUp)
			return err
		})
	})

	showRule(t, "a request without a key gets its result unchanged", func(r *rig) {
		ctx, end := r.orders.ForAdapter().Keyless(r.Context())
		defer end()
		paid, err := effectWith(ctx, "charge", payment{"r", 1999}, nil)
		r.equal(err, nil)
		r.equal(paid.cents, 1999)
	})
}
