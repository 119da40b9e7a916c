// Package describe turns the items of flow.Map and profiler.Each into texts. Their hashes are stored, so the texts must
// never change.
package describe

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Value returns the text for an item.
func Value(item any) string {
	if row, ok := item.(map[string]string); ok && row != nil {
		return describeRow(row)
	}
	return describeValue(reflect.ValueOf(item), 0)
}

// describeRow returns what describeValue would for the most common item, without the cost of reflection.
func describeRow(row map[string]string) string {
	entries := make([]string, 0, 16)
	buffer := make([]byte, 0, 256)
	for name, value := range row {
		buffer = append(appendString(buffer[:0], name), ':')
		buffer = appendString(buffer, value)
		entries = append(entries, escapeNewCharacters(string(buffer)))
	}

	slices.Sort(entries)
	return "{" + strings.Join(entries, ",") + "}"
}

// appendString appends the text for a string.
func appendString(b []byte, s string) []byte {
	if s == "" {
		return b
	}
	return strconv.AppendQuote(b, s)
}

// maxDepth is how many levels of nested data count for the digest of an item of Map. The limit also ends the recursion
// if the data has a cycle.
const maxDepth = 8

// byteTexts returns the text for each value of a byte.
var byteTexts = sync.OnceValue(func() (texts []string) {
	for b := range 256 {
		texts = append(texts, fmt.Sprintf("%#v", byte(b)))
	}
	return texts
})

// describeBytes returns the text of a list of bytes, such as raw JSON, without the cost of reflection for each.
func describeBytes(list []byte) string {
	texts := byteTexts()
	text := make([]byte, 0, len("{}")+len(list)*len("0xff,"))

	text = append(text, '{')
	for i, b := range list {
		if i > 0 {
			text = append(text, ',')
		}
		if b != 0 {
			text = append(text, texts[b]...)
		}
	}
	return string(append(text, '}'))
}

// describeValue returns the data of an item of Map as a text that is the same in each process, so that it can be
// hashed. Unlike JSON, the text includes unexported fields. It leaves out empty fields, so that a new version of the
// program can add a field. It does not follow unexported pointers, behind which clients and connections keep their
// changing state.
func describeValue(v reflect.Value, depth int) string {
	if !v.IsValid() || v.IsZero() || depth > maxDepth {
		return ""
	}

	// Rows mostly consist of these types. The texts are those that package fmt would give, at a fraction of the cost.
	switch v.Type() {
	case reflect.TypeFor[string]():
		return escapeNewCharacters(strconv.Quote(v.String()))
	case reflect.TypeFor[byte]():
		return byteTexts()[v.Uint()]
	}

	if v.CanInterface() && v.Kind() != reflect.Interface {
		if m, ok := v.Interface().(encoding.TextMarshaler); ok {
			text, _ := m.MarshalText() // a value without a text counts as empty
			return escapeNewCharacters(strconv.Quote(string(text)))
		}
	}

	if v.Kind() == reflect.Slice && v.Type().Elem() == reflect.TypeFor[byte]() && depth < maxDepth {
		return describeBytes(v.Bytes())
	}

	switch v.Kind() {
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return ""
	case reflect.Pointer, reflect.Interface:
		if v.Kind() == reflect.Pointer && !v.CanInterface() {
			return ""
		}
		return describeValue(v.Elem(), depth+1)
	case reflect.Struct, reflect.Map, reflect.Slice, reflect.Array:
		return "{" + strings.Join(describeParts(v, depth+1), ",") + "}"
	default:
		return escapeNewCharacters(fmt.Sprintf("%#v", v))
	}
}

// describeParts describes the fields of a struct, the entries of a map, or the elements of a list. Only a list keeps
// its order; the others are sorted.
func describeParts(v reflect.Value, depth int) (parts []string) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if text := describeValue(v.Field(i), depth); text != "" {
				parts = append(parts, v.Type().Field(i).Name+":"+text)
			}
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			parts = append(parts, describeValue(it.Key(), depth)+":"+describeValue(it.Value(), depth))
		}
	default:
		parts = make([]string, 0, v.Len())
		for i := range v.Len() {
			parts = append(parts, describeValue(v.Index(i), depth))
		}
		return parts
	}

	slices.Sort(parts)
	return parts
}
