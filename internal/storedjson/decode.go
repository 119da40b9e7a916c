// Package storedjson decodes the stored values of workflows and the results of effects, and makes sure that no field is
// lost unnoticed.
package storedjson

import (
	"bytes"
	"encoding/json"
	"reflect"
)

// Decode reads a stored value. A field that T lacks is an error, because it would be lost without a trace if it was
// only renamed. That does not apply to the fields which a MarshalJSON method may have added. skipped reports whether
// there were such fields.
func Decode[T any](b []byte) (v T, skipped bool, err error) {
	// JSON without an object has no field that could be unknown. It needs no Decoder, which would allocate 2 KiB.
	if bytes.IndexByte(b, '{') < 0 {
		err = json.Unmarshal(b, &v)
		return v, false, err
	}

	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	err = dec.Decode(&v)
	if err == nil || !addsFields(reflect.TypeFor[T](), map[reflect.Type]bool{}) {
		return v, false, err
	}

	// The unknown field may be one that a MarshalJSON method has added.
	v = *new(T)
	err = json.Unmarshal(b, &v)
	if err == nil {
		err = checkFields(treeOf(b), reflect.TypeFor[T]())
	}
	return v, err == nil, err
}

// CheckSkipped checks the fields of b that [Decode] has skipped because a MarshalJSON method may have added them. It
// decodes b into a T and encodes that again, and returns an error if a field of b is then missing.
func CheckSkipped[T any](b []byte) error {
	stored := treeOf(b)
	now := reencodedTree(json.RawMessage(b), reflect.TypeFor[T]())
	return compareFields(stored, now, fieldOnlyIn)
}

// addsFields reports whether the JSON of t may have fields that decoding does not read. That is so if t, or a type
// inside it, has the method MarshalJSON but no UnmarshalJSON. seen has the types that were already visited.
func addsFields(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || readsOwnJSON(t) {
		return false
	}

	seen[t] = true
	if writesOwnJSON(t) {
		return true
	}

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return addsFields(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if addsFields(field.Type, seen) {
				return true
			}
		}
	default:
	}
	return false
}
