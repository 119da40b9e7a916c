package storedjson

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// shape is what the search for lost fields needs to know about a type.
type shape struct {
	// hasOwnEncoding says that the type encodes or decodes itself.
	hasOwnEncoding bool
	// isLossless says that JSON keeps every value of the type, unless that is inside an interface.
	isLossless bool
	// fields has the fields of a struct that JSON stores, and those that it drops because they are unexported.
	fields []shapeField
}

// shapeField is a field of a struct, or of a struct that is embedded in it.
type shapeField struct {
	index []int  // as for reflect.Value.FieldByIndex
	path  string // such as ".Order.ID"
	typ   reflect.Type

	name   string // the name in JSON, or "" if the field is unexported
	tagged bool   // whether the name comes from a tag
	quoted bool   // whether JSON has a number as a string
}

func (f *shapeField) isStored() bool { return f.name != "" }

// shapes has a *shape for each reflect.Type.
var shapes sync.Map

func shapeOf(t reflect.Type) *shape {
	s, known := shapes.Load(t)
	if !known {
		s = &shape{
			hasOwnEncoding: hasOwnEncoding(t),
			isLossless:     isLossless(t, map[reflect.Type]bool{}),
			fields:         fieldsOf(t),
		}
		shapes.Store(t, s)
	}
	return s.(*shape)
}

// hasOwnEncoding leaves out json.Number, which writes a plain number that an interface gets back as a float64.
func hasOwnEncoding(t reflect.Type) bool {
	return t != reflect.TypeFor[json.Number]() && (readsItself(t) || WritesItself(t))
}

// isLossless reports whether t has no unexported field and no interface in any of its parts, apart from the types that
// encode or decode themselves.
func isLossless(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || hasOwnEncoding(t) {
		return true
	}
	seen[t] = true

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return isLossless(t.Elem(), seen)
	case reflect.Struct:
		mayLose := func(f shapeField) bool { return !f.isStored() || !isLossless(f.typ, seen) }
		return !slices.ContainsFunc(fieldsOf(t), mayLose)
	default:
		return t.Kind() != reflect.Interface
	}
}

// fieldsOf returns the value for shape.fields, in the order of declaration. It leaves out each field that another field
// with the same name in JSON hides, because encoding/json does not follow it.
func fieldsOf(t reflect.Type) (visible []shapeField) {
	if t.Kind() != reflect.Struct {
		return nil
	}

	all := flatten(t)
	for _, f := range all {
		hidden := f.isStored() && slices.ContainsFunc(all, f.isHiddenBy)
		if !hidden {
			visible = append(visible, f)
		}
	}

	slices.SortFunc(visible, func(a, b shapeField) int { return slices.Compare(a.index, b.index) })
	return visible
}

// isHiddenBy applies the rules of encoding/json to two fields with the same name. The one that is embedded less deeply
// wins, then the one with a tag. After a tie, both are hidden.
func (f *shapeField) isHiddenBy(other shapeField) bool {
	if other.name != f.name || slices.Equal(other.index, f.index) {
		return false
	}
	if len(other.index) != len(f.index) {
		return len(other.index) < len(f.index)
	}
	return other.tagged || !f.tagged
}

// flatten returns the fields of the struct t, with the fields of each embedded struct in the place of that struct.
func flatten(t reflect.Type) (all []shapeField) {
	// A struct that is embedded again further down has only hidden fields there. That also ends a cycle.
	depthOf := map[reflect.Type]int{t: 0}

	for queue := []shapeField{{typ: t}}; len(queue) > 0; queue = queue[1:] {
		outer := queue[0]
		for field := range outer.typ.Fields() {
			if isLeftOutOnPurpose(outer.typ, field) {
				continue
			}

			f := newShapeField(&outer, field)
			if f.tagged || !isEmbeddedStruct(field) {
				all = append(all, f)
				continue
			}

			f.typ = withoutPointer(f.typ)
			depth, seen := depthOf[f.typ]
			if !seen || depth == len(f.index) {
				depthOf[f.typ] = len(f.index)
				queue = append(queue, f)
			}
		}
	}
	return all
}

// newShapeField describes a field of the struct outer.
func newShapeField(outer *shapeField, field reflect.StructField) shapeField {
	tagName, options, _ := strings.Cut(field.Tag.Get("json"), ",")
	f := shapeField{
		index:  slices.Concat(outer.index, field.Index),
		path:   outer.path + "." + field.Name,
		typ:    field.Type,
		tagged: tagName != "",
		quoted: slices.Contains(strings.Split(options, ","), "string"),
	}

	if field.IsExported() || isEmbeddedStruct(field) {
		f.name = cmp.Or(tagName, field.Name)
	}
	return f
}

// protobufFields are the fields that protoc-gen-go adds to a message for its own use.
var protobufFields = []string{"state", "sizeCache", "unknownFields", "extensionFields", "weakFields"}

// isLeftOutOnPurpose reports whether the author of the struct t does not want a field to be stored.
func isLeftOutOnPurpose(t reflect.Type, field reflect.StructField) bool {
	if field.Tag.Get("json") == "-" {
		return true
	}

	_, isProtobuf := t.FieldByName("sizeCache")
	return isProtobuf && slices.Contains(protobufFields, field.Name)
}

func isEmbeddedStruct(field reflect.StructField) bool {
	return field.Anonymous && withoutPointer(field.Type).Kind() == reflect.Struct
}

// withoutPointer returns the type to which t points, or t if it is no pointer.
func withoutPointer(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
