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
		t.Error(got, err)
	}
	if _, err := decode[struct{ Renamed int }]([]byte(`{"Cents":5}`)); err == nil {
		t.Error("a field was lost without an error")
	}
}
