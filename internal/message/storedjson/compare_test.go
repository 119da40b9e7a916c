package storedjson

import (
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"
)

// check passes v through JSON as a durable workflow does. An effect passes a pointer to its result.
func check[T any](v T) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}

	read, _, _ := Decode[T]([]byte(strings.ToValidUTF8(string(b), "\uFFFD")))
	return Compare(v, read)
}

// masked hides its text, but only if JSON has its address.
type masked string

func (*masked) MarshalJSON() ([]byte, error) { return []byte(`"***"`), nil }

// blanked always hides its text.
type blanked string

func (blanked) MarshalJSON() ([]byte, error) { return []byte(`""`), nil }

// status is written as a word, which JSON cannot read back.
type status int

func (status) MarshalText() ([]byte, error) { return []byte("paid"), nil }

// doubled reads another number than JSON has written.
type doubled int

func (d *doubled) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int)(d))
	*d *= 2
	return err
}

// day embeds a time, but has methods of its own, which drop the hours.
type day struct {
	time.Time
	cached string
}

func (d day) MarshalJSON() ([]byte, error) { return json.Marshal(d.Format(time.DateOnly)) }

func (d *day) UnmarshalJSON(b []byte) (err error) {
	d.Time, err = time.Parse(`"`+time.DateOnly+`"`, string(b))
	return err
}

// indexed restores its unexported field when it is decoded.
type indexed struct {
	Name  string
	lower string
}

func (i *indexed) UnmarshalJSON(b []byte) error {
	type plain indexed
	err := json.Unmarshal(b, (*plain)(i))
	i.lower = strings.ToLower(i.Name)
	return err
}

// generated keeps the text from which it was decoded, as the types of some client libraries do.
type generated struct {
	ID  string
	raw string
}

func (g *generated) UnmarshalJSON(b []byte) error {
	type plain generated
	g.raw = string(b)
	return json.Unmarshal(b, (*plain)(g))
}

// hiddenLinks is left out by the option omitzero, whatever it contains.
type hiddenLinks []*node

func (hiddenLinks) IsZero() bool { return true }

type node struct {
	Links hiddenLinks `json:",omitzero"`
}

func TestValueThatChangesIsRefusedWithItsFieldAndRemedy(t *testing.T) {
	type money struct{ cents int64 }
	type protobuf struct{ state, sizeCache, hidden int }
	type Created struct{ At time.Time }
	type Changed struct{ At time.Time }
	type twoTimes struct {
		Created
		Changed
	}
	type twoLenders struct {
		time.Time
		*big.Int
	}
	type shadowed struct {
		Buyer
		ID string
	}
	type withRest struct {
		ID   string
		Rest map[string]string `json:",embed"`
	}
	type flatTime struct {
		At time.Time `json:",embed"`
	}
	type besidePointer struct {
		*time.Time
		Note string
	}

	now := time.Now()
	cycle := new(node)
	cycle.Links = hiddenLinks{cycle, cycle}

	for name, c := range map[string]struct {
		err       error
		path, why string
	}{
		"unexported":          {check(map[string][]money{"secret": {{}, {1999}}}), "[][].cents", isUnexported},
		"unexported in any":   {check([]any{money{1999}}), "[].cents", isUnexported},
		"beside the caches":   {check(protobuf{1, 1, 1999}), ".hidden", isUnexported},
		"a library's copy":    {check(generated{"a", `{ "ID": "a" }`}), ".raw", "store only what later steps need"},
		"pointer method":      {check(struct{ Price Cents }{1999}), ".Price", needsPointer},
		"pointer method, map": {check(&map[string]Cents{"secret": 1999}), "[]", needsPointer},
		"big.Int as a value":  {check(struct{ N big.Int }{*big.NewInt(1999)}), ".N.abs", needsPointer},
		"only a decoder":      {check(doubled(1999)), "", isChanged},
		"text":                {check([]string{"secret\xfc"}), "[]", isNotUTF8},
		"text in any":         {check[any]([]string{"secret\xfc"}), "[]", isNotUTF8},
		"keys":                {check(map[string]int{"secret\xfc": 1, "secret\xfd": 1}), "[]", isNotUTF8},
		"raw text":            {check(json.RawMessage("\"secret\xfc\"")), "", isNotUTF8},
		"two ids":             {check(Joined{Seller: Seller{ID: "secret"}}), ".Seller.ID", isChanged},
		"two times":           {check(twoTimes{Created: Created{now}}), ".Created.At", isChanged},
		"a shadowed id":       {check(shadowed{Buyer{ID: "secret"}, "b"}), ".Buyer.ID", isChanged},
		"beside a time":       {check(Stamped{now, "secret"}), ".Note", isBesideEmbedded},
		"an embedded pointer": {check(besidePointer{&now, "secret"}), ".Time", isChanged},
		"two lenders":         {check(twoLenders{Time: now}), ".Time.wall", isUnexported},
		"embed with a clash":  {check(withRest{"a", map[string]string{"ID": "secret"}}), ".ID", isChanged},
		"embed on a time":     {check(flatTime{now}), ".At.wall", isUnexported},
		"large integer":       {check([]any{int64(1<<53 + 1)}), "[]", isRounded},
		"large in a struct":   {check[any](struct{ N uint64 }{1 << 60}), ".N", isRounded},
		"long number":         {check([]any{json.Number("0.12345678901234567891")}), "[]", isRounded},
		"bytes in any":        {check([]any{[]byte("secret")}), "[]", isBase64},
		"an interface":        {check([]fmt.Stringer{time.Second}), "[]", hasMethods},
		"a hidden cycle":      {check(cycle), ".Links", isChanged},
	} {
		text := fmt.Sprint(c.err)
		if !strings.HasPrefix(text, "value"+c.path+" of the type") || !strings.HasSuffix(text, c.why) {
			t.Errorf("%s: the error = %q, want one about value%s that ends with %q", name, text, c.path, c.why)
		}
		if strings.Contains(text, "1999") || strings.Contains(text, "secret") {
			t.Errorf("%s: the error = %q, want one without the value", name, text)
		}
	}
}

func TestValueThatComesBackIsAccepted(t *testing.T) {
	type protobuf struct{ state, sizeCache int }
	type omitted struct {
		Cache func() `json:"-"`
		seen  map[string]bool
	}
	type report struct {
		Status status
		Note   string
	}
	type quoted struct {
		N int64 `json:",string"`
	}
	type Optional struct {
		List []int     `json:",omitempty"`
		At   time.Time `json:",omitzero"`
	}
	type withRest struct {
		Buyer Buyer           `json:",embed"`
		Rest  json.RawMessage `json:",embed"`
	}

	now := time.Now().In(time.FixedZone("India", 19800))
	for name, err := range map[string]error{
		"large integer":        check(int64(1<<53 + 1)),
		"numbers in any":       check([]any{int64(1 << 53), uint8(1), float32(0.1), 1e60, json.Number("19.90")}),
		"plain data in any":    check([]any{[]string{"a"}, Buyer{ID: "b"}, &quoted{1 << 60}, map[int]bool{1: true}}),
		"nil in any":           check([]any{nil, (*int)(nil), []int(nil)}),
		"own methods in any":   check([]any{now, big.NewRat(1, 3), time.Second, Cents(1999)}),
		"nil and empty":        check(Optional{List: []int{}, At: time.Time{}.In(now.Location())}),
		"an empty embedded":    check(struct{ *Optional }{&Optional{List: []int{}}}),
		"a pointer to nil":     check(struct{ List *[]int }{new([]int)}),
		"a location":           check(struct{ At time.Time }{now}),
		"times as keys":        check(map[time.Time]int{now: 1, now.Add(time.Hour): 2}),
		"only a time":          check(struct{ time.Time }{now}),
		"own methods":          check(day{now, "cached"}),
		"left out":             check(omitted{Cache: func() {}, seen: map[string]bool{}}),
		"caches":               check(protobuf{1, 1}),
		"pointer method":       check(&struct{ Price Cents }{1999}),
		"pointer method, list": check([]Cents{1999}),
		"a mask that is idle":  check(struct{ Token masked }{"secret"}),
		"a mask that runs":     check(struct{ Token blanked }{"secret"}),
		"only an encoder":      check([]any{status(1), struct{ A, B status }{1, 2}, Buyer{ID: "b"}}),
		"after an encoder":     check(report{1, "b"}),
		"restored":             check([]indexed{{"Ann", "ann"}, {Name: "Bo"}}),
		"raw":                  check([]json.RawMessage{nil, []byte(`{ "a": 1 }`)}),
		"an empty number":      check(struct{ N json.Number }{}),
		"embed":                check(withRest{Buyer{ID: "b"}, []byte(`{ "a": 1 }`)}),
	} {
		if err != nil {
			t.Errorf("%s: the error = %v, want none", name, err)
		}
	}
}

func TestFieldsUnderTheTagEmbedAreKnown(t *testing.T) {
	type order struct {
		Buyer Buyer `json:",embed"`
		Price labelled[int]
	}
	type open struct {
		Rest  map[string]int `json:",embed"`
		Price labelled[int]
	}

	wantStripped(t, order{Buyer: Buyer{ID: "b-1"}})
	wantStripped(t, open{Rest: map[string]int{"weight": 5}})
}

// BenchmarkCompare compares results of about 59 kB.
func BenchmarkCompare(b *testing.B) {
	type line struct {
		Item  string
		Count int
		At    time.Time
	}
	lines := make([]line, 1000)
	for i := range lines {
		lines[i] = line{"piano", i, time.Unix(1e9, 0).UTC()}
	}

	benchmarkCompare(b, "text", strings.Repeat("x", 59000))
	benchmarkCompare(b, "structs", lines)
}

func benchmarkCompare[T any](b *testing.B, name string, v T) {
	encoded, _ := json.Marshal(v)
	read, _, _ := Decode[T](encoded)
	b.Run(name, func(b *testing.B) {
		for b.Loop() {
			if err := Compare(&v, &read); err != nil {
				b.Fatal(err)
			}
		}
	})
}
