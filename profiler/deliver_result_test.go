package profiler_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

type (
	// price adds a computed field to its JSON, and barePrice is its next version, which lacks the currency.
	price struct {
		Cents    int
		Currency string
	}
	barePrice struct{ Cents int }
	// sealedPrice writes an unexported field, and panics without it.
	sealedPrice struct{ cents *int }
	// hiddenPrice writes an unexported field, which would come back as zero.
	hiddenPrice struct{ cents int }
)

func (p price) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"Cents":%d,"Currency":%q,"Whole":%d}`, p.Cents, p.Currency, p.Cents/100), nil
}

func (p barePrice) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"Cents":%d,"Whole":%d}`, p.Cents, p.Cents/100), nil
}

func (p sealedPrice) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"c":%d}`, *p.cents), nil
}
func (p hiddenPrice) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `{"c":%d}`, p.cents), nil }

// quote makes a delivery that fails after an effect with this result.
func quote[T any](t *testing.T, p *profiler.Profiler, result T) (got T, ran bool, err error) {
	_ = p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		got, err = profiler.Effect(ctx, "quote", "", func(context.Context, string) (T, error) {
			ran = true
			return result, nil
		})
		return errClosed
	})
	return got, ran, err
}

func wantStored[T comparable](t *testing.T, result T, stored bool) {
	t.Helper()
	p := inMemory()
	if !stored {
		_, _, err := quote(t, p, result)
		wantText(t, err, "is not stored")
		return
	}

	for _, runs := range []bool{true, false} {
		if got, ran, err := quote(t, p, result); got != result || ran != runs || err != nil {
			t.Errorf("%T: got %v and %v, and the effect has run: %v", result, got, err, ran)
		}
	}
}

func TestResultWithAddedFieldsIsStoredOnlyIfItComesBackWhole(t *testing.T) {
	wantStored(t, price{1999, "EUR"}, true)
	wantStored(t, hiddenPrice{1999}, false)
	wantStored(t, sealedPrice{new(1999)}, false)
	type login struct{ User, token string }
	wantStored(t, offer[login]{login{"north", ""}}, true)
	wantStored(t, offer[login]{login{"north", "secret"}}, false)
	wantStored(t, offer[any]{1.5}, true)
	wantStored(t, offer[any]{1}, false)
	wantStored(t, struct {
		price // its method hides the other field
		Note  string
	}{Note: "gift"}, false)
}

// offer adds a field to its JSON until offersEnded is set.
type offer[T any] struct{ Item T }

var offersEnded bool

func (o offer[T]) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Item  T
		Valid bool `json:",omitempty"`
	}{o.Item, !offersEnded})
}

func TestResultIsReadAfterItsAddedFieldHasGone(t *testing.T) {
	defer func() { offersEnded = false }()
	p, now := inMemory(), time.Now()
	for _, offersEnded = range []bool{false, true} {
		got, ran, err := quote(t, p, map[string][]*offer[time.Time]{"piano": {{now}, nil}})
		if err != nil || ran == offersEnded || !got["piano"][0].Item.Equal(now) {
			t.Errorf("got %v and %v, and the effect has run: %v", got, err, ran)
		}
	}
}

func TestMarshalJSONHidesNoRemovedField(t *testing.T) {
	p := inMemory()
	_, _, _ = quote(t, p, price{1999, "EUR"})
	_, _, err := quote(t, p, barePrice{})
	wantText(t, err, `unknown field "Currency"`)
}
