package storedjson

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strconv"
	"time"
)

// This file draws types and values from a seed. testdata/0.14.0.txt depends on the order of the draws.

// Cents has both its methods on the pointer, and is written as 19.99.
type Cents int64

func (c *Cents) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%d.%02d", *c/100, *c%100), nil
}

func (c *Cents) UnmarshalJSON(b []byte) error {
	euros, err := strconv.ParseFloat(string(b), 64)
	*c = Cents(math.Round(euros * 100))
	return err
}

// Code has the methods for text on the pointer.
type Code struct{ Text string }

func (c *Code) MarshalText() ([]byte, error) { return strconv.AppendQuoteToASCII(nil, c.Text), nil }

func (c *Code) UnmarshalText(b []byte) (err error) {
	c.Text, err = strconv.Unquote(string(b))
	return err
}

// Package reflect cannot make a struct that has promoted methods or unexported fields, so these are declared.
type (
	Buyer  struct{ ID, Name string }
	Seller struct{ ID, Shop string }
	Joined struct {
		Buyer
		Seller
	}
	Stamped struct {
		time.Time
		Note string
	}
	Priced struct {
		Cents
		Note string
	}
	Sealed struct {
		Name string
		seal int
	}
)

var (
	timeType  = reflect.TypeFor[time.Time]()
	leafTypes = []reflect.Type{
		reflect.TypeFor[string](), reflect.TypeFor[int64](), reflect.TypeFor[bool](), reflect.TypeFor[[]byte](),
		reflect.TypeFor[any](), reflect.TypeFor[Cents](), reflect.TypeFor[Code](), reflect.TypeFor[Joined](),
		reflect.TypeFor[Stamped](), reflect.TypeFor[Priced](), reflect.TypeFor[Sealed](), timeType,
	}
	texts = []string{"", "", "", "a", "<b>", "Łódź", "ID", "M\xfcller", "M\xf6ller"}
)

// drawer draws only values that have one form, so that reflect.DeepEqual can judge them. For example, it draws no
// empty list, and no time outside of UTC.
type drawer struct{ *rand.Rand }

// draw returns a pointer to the value of this seed.
func draw(seed uint64) reflect.Value {
	d := drawer{rand.New(rand.NewPCG(seed, 0))}
	v := reflect.New(d.anyType(3))
	d.fill(v.Elem())
	return v
}

func pick[T any](d drawer, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d drawer) anyType(depth int) reflect.Type {
	if depth == 0 {
		return pick(d, leafTypes...)
	}

	switch d.IntN(7) {
	case 0:
		return reflect.SliceOf(d.anyType(depth - 1))
	case 1:
		return reflect.ArrayOf(1, d.anyType(depth-1))
	case 2:
		return reflect.MapOf(pick(d, leafTypes[0], leafTypes[1], timeType), d.anyType(depth-1))
	case 3:
		return reflect.PointerTo(d.structType(depth - 1))
	case 4:
		return d.structType(depth - 1)
	default:
		return d.anyType(0)
	}
}

// structType draws a struct whose fields, and those of its embedded structs, may have the same names in JSON.
func (d drawer) structType(depth int) reflect.Type {
	var fields []reflect.StructField
	for _, name := range []string{"ID", "Name", "Rest"}[:1+d.IntN(3)] {
		f := reflect.StructField{Name: name}
		switch kind := d.IntN(8); {
		case kind == 0 && depth > 0:
			f.Type = d.structType(depth - 1)
			f.Anonymous = true
		case kind == 1 && depth > 0:
			f.Type = pick(d, d.structType(depth-1), reflect.TypeFor[map[string]string]())
			f.Tag = `json:",embed"`
		default:
			f.Type = d.anyType(depth)
			f.Tag = pick[reflect.StructTag](d, "", "", "", `json:"ID"`, `json:",omitempty"`, `json:",omitzero"`)
		}
		fields = append(fields, f)
	}
	return reflect.StructOf(fields)
}

func (d drawer) fill(v reflect.Value) {
	switch v.Addr().Interface().(type) {
	case *time.Time:
		v.Set(reflect.ValueOf(pick(d, time.Time{}, time.Unix(1e9, 5).UTC())))
		return
	case *Sealed:
		v.Set(reflect.ValueOf(Sealed{pick(d, texts...), d.IntN(2)}))
		return
	case *[]byte:
		v.SetBytes(pick(d, nil, []byte{0, 0xfc}))
		return
	}

	switch v.Kind() {
	case reflect.String:
		v.SetString(pick(d, texts...))
	case reflect.Int64:
		v.SetInt(pick[int64](d, 0, 7, 1999))
	case reflect.Bool:
		v.SetBool(pick(d, false, true))
	case reflect.Interface:
		text := pick(d, texts...)
		v.Set(reflect.ValueOf(pick[any](d, text, 1.5, int64(1<<53+1), []any{text}, map[string]any{text: true})))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.fill(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			d.fill(v.Field(i))
		}
	case reflect.Array:
		d.fill(v.Index(0))
	case reflect.Slice:
		for range d.IntN(3) {
			v.Set(reflect.Append(v, d.value(v.Type().Elem())))
		}
	default:
		for range d.IntN(3) {
			if v.IsNil() {
				v.Set(reflect.MakeMap(v.Type()))
			}
			v.SetMapIndex(d.value(v.Type().Key()), d.value(v.Type().Elem()))
		}
	}
}

func (d drawer) value(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	d.fill(v)
	return v
}
