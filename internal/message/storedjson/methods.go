package storedjson

import (
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
)

// This file knows the methods by which package json lets a type encode and decode itself.

// WritesItself reports whether t, or a pointer to it, has a method for encoding JSON or text.
func WritesItself(t reflect.Type) bool { return isEncoder(reflect.PointerTo(t)) }

// isEncoder reports whether the method set of t has a method for encoding JSON or text.
func isEncoder(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[json.Marshaler]()) ||
		t.Implements(reflect.TypeFor[jsonv2.MarshalerTo]()) ||
		t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) ||
		t.Implements(reflect.TypeFor[encoding.TextAppender]())
}

// readsItself reports whether t has its own method for decoding JSON or text.
func readsItself(t reflect.Type) bool { return readsOwnJSON(t) || has[encoding.TextUnmarshaler](t) }

// writesOwnJSON reports whether t has the method MarshalJSON, or MarshalJSONTo, which this package treats alike.
func writesOwnJSON(t reflect.Type) bool { return has[json.Marshaler](t) || has[jsonv2.MarshalerTo](t) }

// readsOwnJSON reports whether t has the method UnmarshalJSON, or UnmarshalJSONFrom, which this package treats alike.
func readsOwnJSON(t reflect.Type) bool {
	return has[json.Unmarshaler](t) || has[jsonv2.UnmarshalerFrom](t)
}

// has reports whether t, or a pointer to it, has the methods of the interface I.
func has[I any](t reflect.Type) bool { return reflect.PointerTo(t).Implements(reflect.TypeFor[I]()) }
