package storedjson

import (
	"encoding/json"
	"reflect"
)

// Strip returns b, which is the JSON of v, without the fields that MarshalJSON methods have added, and that T does not
// read. The stored value then stays readable if a later version of those methods adds other fields.
//
// ok reports whether nothing is lost: the stripped JSON has to decode to a value that equals v, and that encodes to b
// again. That last comparison ignores the added fields, because some depend on the clock.
func Strip[T any](v *T, b []byte) (stripped json.RawMessage, ok bool) {
	t := reflect.TypeFor[T]()
	stripped = strip(b, t)

	read, _, err := Decode[T](stripped)
	if err != nil || !survivesRoundTrip(reflect.ValueOf(v), reflect.ValueOf(&read)) {
		return nil, false
	}

	again, _ := json.Marshal(reencodedTree(stripped, t)) // A tree is valid JSON.
	return stripped, reflect.DeepEqual(treeOf(stripped), treeOf(strip(again, t)))
}

// strip removes the fields from b that t does not read.
func strip(b json.RawMessage, t reflect.Type) json.RawMessage {
	if readsItself(t) {
		return b
	}

	switch t.Kind() {
	case reflect.Pointer:
		return strip(b, t.Elem())
	case reflect.Slice, reflect.Array:
		return stripList(b, t)
	case reflect.Struct, reflect.Map:
		return stripObject(b, t)
	default:
		return b
	}
}

// stripList is strip for a slice or an array. It returns b unchanged if that is no list, as for a []byte.
func stripList(b json.RawMessage, t reflect.Type) json.RawMessage {
	var list []json.RawMessage
	err := json.Unmarshal(b, &list)
	if err != nil {
		return b
	}

	for i, item := range list {
		list[i] = strip(item, t.Elem())
	}

	b, _ = json.Marshal(list) // Its parts are valid JSON.
	return b
}

// stripObject is strip for a struct or a map. It returns b unchanged if that is no object.
func stripObject(b json.RawMessage, t reflect.Type) json.RawMessage {
	var object map[string]json.RawMessage
	err := json.Unmarshal(b, &object)
	if err != nil {
		return b
	}

	for name, value := range object {
		if t.Kind() == reflect.Map {
			object[name] = strip(value, t.Elem())
		} else if field := fieldType(t, name); field != nil {
			object[name] = strip(value, field)
		} else {
			delete(object, name)
		}
	}

	b, _ = json.Marshal(object) // Its parts are valid JSON.
	return b
}

// survivesRoundTrip reports whether the decoded value read has everything that the original v has, also in fields that
// JSON leaves out. Unlike reflect.DeepEqual, it treats nil as equal to empty, and trusts a type that has decoded
// itself, such as time.Time.
func survivesRoundTrip(v, read reflect.Value) bool {
	if !v.IsValid() || !read.IsValid() {
		return v.IsValid() == read.IsValid()
	}
	if v.Type() != read.Type() {
		return false
	}
	if readsItself(v.Type()) && !read.IsZero() {
		return true
	}

	same := true
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return survivesRoundTrip(v.Elem(), read.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			same = same && survivesRoundTrip(v.Field(i), read.Field(i))
		}
	case reflect.Slice, reflect.Array:
		same = v.Len() == read.Len()
		for i := range v.Len() {
			same = same && survivesRoundTrip(v.Index(i), read.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			same = same && survivesRoundTrip(value, read.MapIndex(key))
		}
	case reflect.Func:
		return v.IsNil()
	default:
		return v.Equal(read)
	}
	return same
}
