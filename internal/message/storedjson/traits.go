package storedjson

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"
)

var (
	numberType = reflect.TypeFor[json.Number]()
	rawType    = reflect.TypeFor[json.RawMessage]()
)

// traits is what the declaration of one type says about its JSON. It is cached, because reflection reads it slowly.
type traits struct {
	// writesAsValue says that the type has a method for encoding. writesAsPointer says that a pointer to it has one.
	// Both are false for pointers and interfaces, whose methods are those of the value inside.
	writesAsValue, writesAsPointer bool
	// fields has the fields of a struct, except for those that are left out on purpose.
	fields []field
}

// field is a field of a struct.
type field struct {
	index int
	typ   reflect.Type
	// name is its name in Go, and jsonName is that in JSON.
	name, jsonName string

	// isUnexported says that package json cannot reach the field.
	isUnexported bool
	// isFlattened says that its own fields or entries are written among the fields of the struct.
	isFlattened bool
	// isQuoted says that a number is written as a string.
	isQuoted bool
	// mayLendMethod says that it is embedded and has a method for encoding, which Go may promote to the struct.
	mayLendMethod bool
}

// traitsByType has a *traits for each reflect.Type.
var traitsByType sync.Map

func traitsOf(t reflect.Type) *traits {
	if known, isKnown := traitsByType.Load(t); isKnown {
		return known.(*traits)
	}

	found := &traits{writesAsPointer: WritesItself(t)}
	found.writesAsValue = found.writesAsPointer && isEncoder(t)
	if t.Kind() == reflect.Struct {
		for declared := range t.Fields() {
			if !isLeftOutOnPurpose(t, declared) {
				found.fields = append(found.fields, newField(declared))
			}
		}
	}

	traitsByType.Store(t, found)
	return found
}

func newField(declared reflect.StructField) field {
	tagName, rest, _ := strings.Cut(declared.Tag.Get("json"), ",")
	options := strings.Split(rest, ",")
	inner := withoutPointer(declared.Type)

	isEmbeddedStruct := declared.Anonymous && inner.Kind() == reflect.Struct
	canFlatten := inner.Kind() == reflect.Struct || inner.Kind() == reflect.Map || inner == rawType
	asksToFlatten := isEmbeddedStruct || slices.Contains(options, "embed")

	f := field{
		index:         declared.Index[0],
		typ:           declared.Type,
		name:          declared.Name,
		jsonName:      tagName,
		isUnexported:  !declared.IsExported() && !isEmbeddedStruct,
		isFlattened:   tagName == "" && asksToFlatten && canFlatten,
		isQuoted:      slices.Contains(options, "string"),
		mayLendMethod: declared.Anonymous && (isEncoder(inner) || WritesItself(inner)),
	}
	if tagName == "" {
		f.jsonName = declared.Name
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

// withoutPointer returns the type to which t points, or t if it is no pointer.
func withoutPointer(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
