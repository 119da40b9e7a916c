package storedjson

import (
	"encoding/json"
	"math/big"
	"reflect"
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
		if got, found := LostField(reflect.ValueOf(tt.value)); got != tt.want || found != (got != "") {
			t.Errorf("case %d, a %T, gives %q, %v, want %q", i, tt.value, got, found, tt.want)
		}
	}
}
