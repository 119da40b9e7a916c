package flow

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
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

// token hides its text from logs, which have a pointer to it.
type token string

func (*token) MarshalJSON() ([]byte, error) { return []byte(`"***"`), nil }

// euros is a number of cents that is written as whole euros.
type euros int

func (e *euros) MarshalJSON() ([]byte, error) { return fmt.Append(nil, *e/100), nil }

func (e *euros) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int)(e))
	*e *= 100
	return err
}

// Other bytes would make the repeated start of a stored run differ.
func TestMethodOfAPointerIsNotCalledOnAValue(t *testing.T) {
	got, err := encode("it", struct{ Token token }{"<t>"})
	if want := `{"Token":"<t>"}`; string(got) != want || err != nil {
		t.Errorf("the JSON = %s with the error %v, want %s", got, err, want)
	}

	type order struct{ Price euros }
	if _, err := encode("it", order{500}); !strings.Contains(fmt.Sprint(err), "value.Price") {
		t.Errorf("the error for a value = %v, want one about value.Price", err)
	}
	if got, err := encode("it", &order{500}); string(got) != `{"Price":5}` || err != nil {
		t.Errorf("the JSON of a pointer = %s with the error %v, want a price of 5", got, err)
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

// The error of a run is shown to readers, who must not see its values.
func TestMisfitQuotesNoValue(t *testing.T) {
	type card struct {
		Expires time.Time
		Limits  map[string]int
	}

	for _, stored := range []string{`{"Expires":"4711"}`, `{"Limits":{"4711":true}}`, `{"Limits":{"a":4711.5}}`} {
		b := json.RawMessage(stored)
		_, ofStep := decodeStep[card]("charge#1", b)
		ofSignal := Signal[card]("paid").Into(new(card)).store(b)
		_, ofWait := resultOf[card](flowapi.Outcome{State: flowapi.Done, Result: b}) // A step may return this one.
		for _, err := range []error{ofStep, ofSignal, ofWait} {
			if err == nil || strings.Contains(err.Error(), "4711") {
				t.Errorf("%s has the error %v, want one that quotes no value", stored, err)
			}
		}
	}
}

// The stored error says little about what a method for decoding has refused, so the developer needs the log.
func TestWholeReasonOfAMisfitIsLoggedAndWrapped(t *testing.T) {
	var logged strings.Builder
	before := log.Writer()
	log.SetOutput(&logged)
	_, err := decodeStep[time.Time]("charge#1", json.RawMessage(`"4711"`))
	log.SetOutput(before)

	cause, isWrapped := errors.AsType[*time.ParseError](err)
	if !isWrapped || cause.Value != "4711" || !strings.Contains(logged.String(), "4711") {
		t.Errorf("the error is %v, and the log has %q, want the cause in both", err, logged.String())
	}
}

func TestErrorsAboutAValueDoNotQuoteIt(t *testing.T) {
	const secret = "91234"
	_, number := decode[int]([]byte(secret + ".5"))
	_, text := decodeStep[time.Time]("book#1", []byte(`"`+secret+`"`))
	_, key := decodeInRun[map[int]int]([]byte(`{"x` + secret + `":1}`))
	_, invalid := encode("the input", json.Number("x"+secret))
	_, large := encode("the signal", strings.Repeat(secret, 1<<20))

	for i, err := range []error{number, text, key, invalid, large} {
		if err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("the error %d is %.200v, want one without %s", i, err, secret)
		}
	}
}
