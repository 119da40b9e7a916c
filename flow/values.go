package flow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// encode returns a value as JSON.
func encode(what string, v any) (json.RawMessage, error) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, fmt.Errorf("%s cannot be stored as JSON: %w", what, err)
	}
	b := bytes.TrimSpace(buf.Bytes())
	if !utf8.Valid(b) { // a json.RawMessage is not checked for that
		b = bytes.ToValidUTF8(b, []byte("\uFFFD"))
	}
	return b, flowapi.CheckSize(what, b)
}

// decode reads a stored value. A field that T lacks is an error, because it would be lost without a trace if it was
// only renamed. That does not apply to the fields which a MarshalJSON method adds.
func decode[T any](b json.RawMessage) (v T, err error) {
	if len(b) == 0 {
		return v, nil
	}
	if bytes.IndexByte(b, '{') < 0 { // it has no fields, and a Decoder would allocate 2 KiB for it
		err = json.Unmarshal(b, &v)
		return v, err
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err = dec.Decode(&v); err != nil && addsFields(reflect.TypeFor[T](), map[reflect.Type]bool{}) {
		v = *new(T)
		if err = json.Unmarshal(b, &v); err == nil {
			err = checkFields(treeOf(b), reflect.TypeFor[T]())
		}
	}
	return v, err
}

// addsFields reports whether a part of t has the method MarshalJSON, and is read without UnmarshalJSON.
func addsFields(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return false
	}
	if seen[t] = true; reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]()) {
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
