// Package storedjson decodes the stored values of workflows and the results of effects, and makes sure that none of
// them changes unnoticed.
package storedjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// Decode reads a stored value. A field that T lacks is an error, because it would be lost without a trace if it was
// only renamed. That does not apply to the fields which a MarshalJSON method may have added. skipped reports whether
// there were such fields.
//
// The text of the error quotes no value, because it may be stored where a reader sees it. It wraps the whole reason.
func Decode[T any](b []byte) (v T, skipped bool, err error) {
	skipped, err = decodeInto(reflect.ValueOf(&v), b)
	if err != nil {
		err = valuelessError{text: withoutValue(err, reflect.TypeFor[T]()), cause: err}
	}
	return v, skipped, err
}

// valuelessError wraps an error of package json, and replaces its text.
type valuelessError struct {
	text  string
	cause error
}

func (e valuelessError) Error() string { return e.text }
func (e valuelessError) Unwrap() error { return e.cause }

// decodeInto is [Decode] for the zero value to which target points.
func decodeInto(target reflect.Value, b []byte) (skipped bool, err error) {
	// A struct that embeds a pointer has the pointer's UnmarshalJSON, which package json calls on nil.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("a method for decoding has panicked: %v", cause)
		}
	}()

	// JSON without an object has no field that could be unknown. It needs no Decoder, which would allocate 2 KiB.
	if bytes.IndexByte(b, '{') < 0 {
		return false, json.Unmarshal(b, target.Interface())
	}

	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	err = dec.Decode(target.Interface())
	if err == nil || !addsFields(target.Type().Elem(), map[reflect.Type]bool{}) {
		return false, err
	}

	// The unknown field may be one that a MarshalJSON method has added.
	target.Elem().SetZero()
	err = json.Unmarshal(b, target.Interface())
	if err == nil {
		err = checkFields(treeOf(b), target.Type().Elem())
	}
	return err == nil, err
}

// EncodingError returns an error of encoding without the text of an invalid json.Number or json.RawMessage.
func EncodingError(err error) error {
	if failed, ok := errors.AsType[*json.MarshalerError](err); ok {
		if t := withoutPointer(failed.Type); t == numberType || t == rawType {
			return valuelessError{text: fmt.Sprintf("json: a value of the type %v is invalid", t), cause: err}
		}
	}
	return err
}

// withoutValue describes an error of decoding the type t, without quoting a value or the key of a map.
func withoutValue(err error, t reflect.Type) string {
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		plain := *mismatch
		plain.Value, _, _ = strings.Cut(plain.Value, " ") // "number 12.5" becomes "number"
		plain.Err = nil
		plain.Field = withoutKeys(plain.Field, t)
		if plain.Field == "" {
			plain.Struct = ""
		}
		return plain.Error()
	}

	if strings.HasPrefix(err.Error(), "json: unknown field ") {
		return err.Error()
	}
	return fmt.Sprintf("decoding has failed with an error of the type %T", err)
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
