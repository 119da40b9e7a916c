package storedjson

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"
)

const (
	// maxExact is the greatest integer up to which a float64 has all integers.
	maxExact = 1 << 53
	// maxDepth ends the search in a cycle of embedded pointers, which JSON does not follow.
	maxDepth = 64
)

// LostField returns the path of a value in v that JSON drops or rounds without an error, such as ".Amount.cents". That
// is an unexported field that is not zero, or a large integer in an interface. The path has no keys of maps, because
// those are data. A type that encodes or decodes itself is trusted.
func LostField(v reflect.Value) (path string, found bool) { return lostField(v, false, 0) }

// lostField searches v. untyped says that v is inside an interface, where each number is read as a float64.
func lostField(v reflect.Value, untyped bool, depth int) (path string, found bool) {
	if !v.IsValid() || depth > maxDepth {
		return "", false
	}
	s := shapeOf(v.Type())
	if s.trusted || s.plain && !untyped {
		return "", false
	}
	switch kind := v.Kind(); kind {
	case reflect.Pointer, reflect.Interface:
		return lostField(v.Elem(), untyped || kind == reflect.Interface, depth+1)
	case reflect.Slice, reflect.Array, reflect.Map:
		return lostItem(v, untyped, depth+1)
	case reflect.Struct:
		for _, f := range s.fields {
			if value := v.Field(f.index); f.stored {
				path, found = lostField(value, untyped && !f.quoted, depth+1)
			} else {
				found = !value.IsZero()
			}
			if found {
				return "." + f.name + path, true
			}
		}
		return "", false
	default:
		return "", isLargeInteger(v)
	}
}

func lostItem(list reflect.Value, untyped bool, depth int) (path string, found bool) {
	for _, item := range list.Seq2() {
		if path, found := lostField(item, untyped, depth); found {
			return "[]" + path, true
		}
	}
	return "", false
}

func isLargeInteger(v reflect.Value) bool {
	var n int64
	switch {
	case v.CanUint():
		return v.Uint() > maxExact
	case v.CanInt():
		n = v.Int()
	case v.Type() == reflect.TypeFor[json.Number]():
		n, _ = json.Number(v.String()).Int64() // it is 0 for a fraction, and the limit after an overflow
	}
	return n > maxExact || n < -maxExact
}

// shape is what the search needs of a type.
type shape struct {
	// trusted says that the type encodes or decodes itself, and plain that it loses nothing outside an interface.
	trusted, plain bool
	// fields lacks those that a struct leaves out on purpose.
	fields []shapeField
}

type shapeField struct {
	index int
	name  string
	// stored says that JSON has the field, and quoted that it has a number as a string.
	stored, quoted bool
}

// shapes has a *shape for each reflect.Type.
var shapes sync.Map

func shapeOf(t reflect.Type) *shape {
	s, known := shapes.Load(t)
	if !known {
		s = &shape{trusted: isTrusted(t), plain: isPlain(t, map[reflect.Type]bool{}), fields: fieldsOf(t)}
		shapes.Store(t, s)
	}
	return s.(*shape)
}

func isTrusted(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return readsItself(t) || pointer.Implements(reflect.TypeFor[json.Marshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func isPlain(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || isTrusted(t) {
		return true
	}
	switch seen[t] = true; t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return isPlain(t.Elem(), seen)
	case reflect.Struct:
		mayLose := func(f shapeField) bool { return !f.stored || !isPlain(t.Field(f.index).Type, seen) }
		return !slices.ContainsFunc(fieldsOf(t), mayLose)
	default:
		return t.Kind() != reflect.Interface
	}
}

// protobufFields are the fields that protoc-gen-go adds to a message for its own use.
var protobufFields = []string{"state", "sizeCache", "unknownFields", "extensionFields", "weakFields"}

func fieldsOf(t reflect.Type) (all []shapeField) {
	if t.Kind() != reflect.Struct {
		return nil
	}
	_, isProtobuf := t.FieldByName("sizeCache")
	for f := range t.Fields() {
		tag, inner := f.Tag.Get("json"), f.Type
		if tag == "-" || isProtobuf && slices.Contains(protobufFields, f.Name) {
			continue
		}
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		stored := f.IsExported() || f.Anonymous && inner.Kind() == reflect.Struct
		all = append(all, shapeField{f.Index[0], f.Name, stored, strings.Contains(tag, ",string")})
	}
	return all
}
