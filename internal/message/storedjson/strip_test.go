package storedjson

import (
	"bytes"
	"encoding/json"
	"math"
	"math/big"
	"net/netip"
	"testing"
	"time"
)

// labelled adds a constant field to its JSON.
type labelled[T any] struct {
	Item T `json:"item,omitempty"`
}

func (l labelled[T]) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Item  T      `json:"item,omitempty"`
		Added string `json:"added"`
	}{l.Item, "label"})
}

// aged adds fields that depend on the present time, and on the monotonic clock, which JSON leaves out.
type aged struct{ At time.Time }

func (a aged) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"At": a.At, "added": time.Since(a.At), "addedText": a.At.String()})
}

// wantStripped checks that v is stored in a form that a strict decoder reads, such as that of release 0.5.0.
func wantStripped[T any](t *testing.T, v T) {
	t.Helper()
	b, _ := json.Marshal(&v)
	if _, skipped, err := Decode[T](b); !skipped {
		t.Errorf("%T: no field of %s is skipped: %v", v, b, err)
	}
	stripped, ok := Strip(&v, b)
	dec := json.NewDecoder(bytes.NewReader(stripped))
	dec.DisallowUnknownFields()
	if err := dec.Decode(new(T)); !ok || err != nil {
		t.Errorf("%T: %s gives %s, %v and %v", v, b, stripped, ok, err)
	}
}

func wantStrippedAnywhere[T any](t *testing.T, items ...T) {
	t.Helper()
	for _, item := range items {
		v := labelled[T]{item}
		wantStripped(t, v)
		wantStripped(t, struct{ ByID map[int][]*labelled[T] }{map[int][]*labelled[T]{1: {&v, nil}, 2: nil}})
		wantStripped(t, labelled[[]labelled[T]]{[]labelled[T]{v, v}})
	}
}

func TestOrdinaryValuesWithAnAddedFieldAreStored(t *testing.T) {
	now := time.Now()
	wantStrippedAnywhere(t, now, now.UTC(), now.In(time.FixedZone("CET", 3600)), time.Time{})
	wantStrippedAnywhere(t, &now, nil)
	wantStrippedAnywhere(t, aged{now})
	wantStrippedAnywhere(t, []string{"<a&b>"}, []string{}, nil)
	wantStrippedAnywhere(t, []byte{0, 255}, []byte{}, nil)
	wantStrippedAnywhere(t, new(0), nil)
	wantStrippedAnywhere(t, map[string]int{"a": 1, "A": 2}, map[string]int{}, nil)
	wantStrippedAnywhere[any](t, nil, "a", true, 1.5, map[string]any{"a": []any{nil, 2.0}})
	wantStrippedAnywhere[uint64](t, math.MaxUint64)
	wantStrippedAnywhere(t, math.MaxFloat64, 0.1)
	wantStrippedAnywhere(t, new(big.Int).Lsh(big.NewInt(1), 200), big.NewInt(0), nil)
	wantStrippedAnywhere(t, big.NewRat(1, 3), new(big.Rat))
	wantStrippedAnywhere(t, big.NewFloat(0.1), big.NewFloat(0))
	wantStrippedAnywhere(t, json.Number("123456789012345678901234567890.10"))
	wantStrippedAnywhere(t, json.RawMessage(`{"b": 1, "a": 2}`), nil)
	wantStrippedAnywhere(t, netip.IPv6Loopback(), netip.Addr{})
}
