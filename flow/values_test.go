package flow

import (
	"fmt"
	"testing"
)

type price struct{ Cents int }

func (p price) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"Cents":%d,"text":"cheap"}`, p.Cents), nil
}

func TestComputedFieldsAreReadBack(t *testing.T) {
	type cart struct {
		Next   *cart
		Prices map[string][]price
	}
	b, _ := encode("it", cart{Prices: map[string][]price{"a": {{5}}}})
	if got, err := decode[cart](b); err != nil || got.Prices["a"][0].Cents != 5 {
		t.Errorf("the cart is read as %+v, %v; want a price of 5 cents", got, err)
	}
	if _, err := decode[struct{ Renamed int }]([]byte(`{"Cents":5}`)); err == nil {
		t.Error("a field was lost without an error")
	}
}

func TestComputedFieldsHideNoRenamedOne(t *testing.T) {
	type base struct {
		Count int `json:"n,omitempty"`
	}
	type order struct {
		base
		Price *price
		Parts map[string][]order
		Extra any
	}
	for stored, lost := range map[string]bool{
		`{"price":{"Cents":1,"text":"","sale":true},"n":0,"Extra":{"Amount":5}}`: false,

		`{"Price":{"Cents":1,"text":""},"Amount":5}`: true,
		`{"Parts":{"a":[{"Amount":5}]}}`:             true,
		`{"Price":{"Amount":5,"text":""}}`:           true,
	} {
		_, err := decode[order]([]byte(stored))
		if (err != nil) != lost || lost && err.Error() != `json: unknown field "Amount"` {
			t.Errorf("decoding %s gives the error %v; want one about the field Amount: %t", stored, err, lost)
		}
	}
}
