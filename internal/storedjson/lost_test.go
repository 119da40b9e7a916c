package storedjson

import (
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"
)

type writesJSON struct{ n int }

func (w writesJSON) MarshalJSON() ([]byte, error) { return json.Marshal(w.n) }

type writesText struct{ text string }

func (w writesText) MarshalText() ([]byte, error) { return []byte(w.text), nil }

type readsText struct{ text string }

func (r *readsText) UnmarshalText(b []byte) error { r.text = string(b); return nil }

func TestLostField(t *testing.T) {
	type money struct{ cents int64 }
	type number struct{ N int64 }
	type quoted struct {
		N int64 `json:",string"`
	}
	type omitted struct {
		Cache money `json:"-"`
	}
	type protobuf struct{ state, sizeCache, hidden int }
	type ring struct {
		*ring
		Data any
	}
	type list struct{ Next *list }
	cycle := new(ring)
	cycle.ring = cycle
	for i, tt := range []struct {
		value any
		want  string
	}{
		{&struct{ Amount money }{money{500}}, ".Amount.cents"},
		{struct{ Amount money }{}, ""},
		{struct{ amount number }{number{1}}, ".amount"},
		{struct{ *number }{&number{1}}, ""},
		{struct{ int }{1}, ".int"},
		{map[string][]money{"secret": {{}, {1}}}, "[][].cents"},
		{number{1 << 60}, ""},
		{[]any{number{1<<53 + 1}}, "[].N"},
		{[]any{int64(-1 << 60)}, "[]"},
		{[]any{uint64(1 << 60)}, "[]"},
		{[]any{json.Number("9007199254740993")}, "[]"},
		{[]any{nil, int64(1 << 53), uint(1), 1e60, "9007199254740993", quoted{1 << 60}}, ""},
		{[]any{time.Now(), big.NewRat(1, 3), writesJSON{1}, writesText{"a"}, readsText{"a"}}, ""},
		{omitted{money{1}}, ""},
		{protobuf{1, 1, 0}, ""},
		{protobuf{1, 1, 1}, ".hidden"},
		{struct{ state int }{1}, ".state"},
		{list{new(list)}, ""},
		{cycle, ""},
	} {
		if got, found := lostField(reflect.ValueOf(tt.value)); got != tt.want || found != (got != "") {
			t.Errorf("case %d, a %T, gives %q, %v, want %q", i, tt.value, got, found, tt.want)
		}
	}
}

func TestCheckLossNamesTheFieldButNotItsValue(t *testing.T) {
	type payment struct{ cents int }

	err := CheckLoss(payment{1999})
	if text := fmt.Sprint(err); !strings.Contains(text, "value.cents") || strings.Contains(text, "1999") {
		t.Errorf("the error = %v, want one that names value.cents, and not its value", err)
	}

	const large = int64(1<<53 + 1)
	if err := CheckLoss(large); err != nil {
		t.Errorf("the error for an int64 = %v, want none", err)
	}
	if CheckLoss[any](large) == nil {
		t.Error("a large integer in an any passes, want an error")
	}
}

// The search has to follow exactly the fields that encoding/json writes.
func TestLostFieldIsSoughtWhereJSONGoes(t *testing.T) {
	type Lossy struct{ Data any }
	type Other struct{ Data any }
	type Tagged struct {
		Value any `json:"Data"`
	}
	type Deep struct{ Lossy }
	type Deeper struct{ Lossy }
	type Renamed struct {
		Lossy `json:"lossy"`
		Data  int
	}
	type hidesByName struct {
		*Lossy
		Data int
	}
	type hidesByTag struct {
		Lossy
		Count int `json:"Data"`
	}
	type hidesNothing struct {
		Lossy
		Data int `json:"count"`
	}
	type tie struct {
		Lossy
		Other
	}
	type tieWithTag struct {
		Lossy
		Tagged
	}
	type diamond struct {
		Deep
		Deeper
	}
	type shallowFirst struct {
		Deep
		Other
	}

	const large = 1<<53 + 1
	lossy := Lossy{large}
	for _, tt := range []struct {
		value any
		want  string
	}{
		{Deep{lossy}, ".Lossy.Data"},
		{struct{ *Lossy }{}, ""},
		{Renamed{Lossy: lossy}, ".Lossy.Data"},
		{hidesByName{Lossy: &lossy}, ""},
		{hidesByTag{Lossy: lossy}, ""},
		{hidesNothing{Lossy: lossy}, ".Lossy.Data"},
		{tie{lossy, Other{large}}, ""},
		{tieWithTag{Lossy: lossy}, ""},
		{tieWithTag{Tagged: Tagged{large}}, ".Tagged.Value"},
		{diamond{Deep{lossy}, Deeper{lossy}}, ""},
		{shallowFirst{Deep: Deep{lossy}}, ""},
		{shallowFirst{Other: Other{large}}, ".Other.Data"},
	} {
		got, _ := lostField(reflect.ValueOf(tt.value))
		if got != tt.want {
			t.Errorf("the lost field of %#v = %q, want %q", tt.value, got, tt.want)
		}

		encoded, err := json.Marshal(tt.value)
		isWritten := strings.Contains(string(encoded), fmt.Sprint(large))
		if err != nil || isWritten != (tt.want != "") {
			t.Errorf("encoding/json writes %#v as %s, %v, which contradicts this test", tt.value, encoded, err)
		}
	}
}

// hiddenLinks is left out by the option omitzero, whatever it contains.
type hiddenLinks []*node

func (hiddenLinks) IsZero() bool { return true }

type node struct {
	Links hiddenLinks `json:",omitzero"`
	Data  any
}

func TestSearchEndsInACycleThatBranches(t *testing.T) {
	n := new(node)
	n.Links = hiddenLinks{n, n, n, n, n}

	var s search
	path, found := s.inValue(reflect.ValueOf(n), false, 0)
	if found || s.visited > 2*maxValues {
		t.Errorf("the search found %q after %d values, want nothing after about %d", path, s.visited, maxValues)
	}
}
