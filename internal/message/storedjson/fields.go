package storedjson

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// treeOf decodes JSON into maps and slices. It returns nil if the JSON is not valid.
func treeOf(b []byte) (tree any) {
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.UseNumber()
	_ = dec.Decode(&tree)
	return tree
}

func unknownField(name string) error { return fmt.Errorf("json: unknown field %q", name) }

// checkFields returns an error if stored, which is JSON decoded into maps and slices, has a field that the type t
// lacks. A type with an UnmarshalJSON method is trusted. One with only MarshalJSON may add fields, so it fails only if
// a field seems to be renamed.
func checkFields(stored any, t reflect.Type) (err error) {
	object, _ := stored.(map[string]any)
	list, _ := stored.([]any)

	switch {
	case len(object)+len(list) == 0, readsOwnJSON(t):
		return nil
	case t.Kind() == reflect.Pointer:
		return checkFields(stored, t.Elem())
	case writesOwnJSON(t):
		return compareFields(stored, reencodedTree(stored, t), renamedField)
	case t.Kind() == reflect.Struct:
		for _, name := range slices.Sorted(maps.Keys(object)) {
			field := fieldType(t, name)
			if field == nil {
				return unknownField(name)
			}
			err = cmp.Or(err, checkFields(object[name], field))
		}
	case t.Kind() == reflect.Map, t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		for _, item := range slices.AppendSeq(list, maps.Values(object)) {
			err = cmp.Or(err, checkFields(item, t.Elem()))
		}
	}
	return err
}

// fieldType returns the type into which encoding/json reads a name, or nil if the struct t has no place for it.
func fieldType(t reflect.Type, name string) reflect.Type {
	// similar is the type of a field whose name differs in its letter case, and rest is that of all unknown names.
	var similar, rest reflect.Type

	structs := []reflect.Type{t}
	for i := 0; i < len(structs); i++ { // The list grows by the embedded structs.
		for _, f := range traitsOf(structs[i]).fields {
			inner := withoutPointer(f.typ)
			switch {
			case f.isUnexported:
			case f.isFlattened && inner.Kind() == reflect.Struct:
				if !slices.Contains(structs, inner) {
					structs = append(structs, inner)
				}
			case f.isFlattened && inner.Kind() == reflect.Map:
				rest = cmp.Or(rest, inner.Elem())
			case f.isFlattened:
				rest = cmp.Or(rest, rawType)
			case f.jsonName == name:
				return inner
			case strings.EqualFold(f.jsonName, name):
				similar = cmp.Or(similar, inner)
			}
		}
	}
	return cmp.Or(similar, rest)
}

// withoutKeys reduces the path of a [json.UnmarshalTypeError] to the names of fields inside t. The path also has the
// keys of maps, which are data. A key may contain a dot, so the position of a name does not show what it is.
func withoutKeys(path string, t reflect.Type) string {
	isData := func(name string) bool { return !containsField(t, name, map[reflect.Type]bool{}) }
	return strings.Join(slices.DeleteFunc(strings.Split(path, "."), isData), ".")
}

// containsField reports whether t, or a type inside it, has a field with this name in JSON. seen has the types that
// were already visited.
func containsField(t reflect.Type, name string, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return containsField(t.Elem(), name, seen)
	case reflect.Struct:
		return slices.ContainsFunc(traitsOf(t).fields, func(f field) bool {
			hasName := !f.isFlattened && strings.EqualFold(f.jsonName, name)
			return !f.isUnexported && (hasName || containsField(f.typ, name, seen))
		})
	default:
		return false
	}
}

// reencodedTree decodes a stored tree into the type t, and returns the tree that this value encodes to. It returns nil
// if that fails.
func reencodedTree(stored any, t reflect.Type) any {
	// MarshalJSON may panic, because it can rely on unexported fields, which are not stored.
	defer func() { _ = recover() }()

	v := reflect.New(t).Interface()
	b, _ := json.Marshal(stored)
	_ = json.Unmarshal(b, v) // The whole value was decoded before.
	b, _ = json.Marshal(v)
	return treeOf(b)
}

// renamedField compares a stored JSON object with the object that its type writes now. If each has a field that the
// other lacks, a field seems to be renamed, and the result is its stored name. Otherwise the result is "". A field that
// is merely absent now does not count, because MarshalJSON may add it only at times.
func renamedField(stored, now map[string]any) string {
	if fieldOnlyIn(now, stored) == "" {
		return ""
	}
	return fieldOnlyIn(stored, now)
}

// compareFields walks two decoded JSON values together. It returns an error if lostIn returns a field's name for a pair
// of their objects.
func compareFields(stored, now any, lostIn func(stored, now map[string]any) string) (err error) {
	switch stored := stored.(type) {
	case []any:
		now, _ := now.([]any)
		for i := range min(len(stored), len(now)) {
			err = cmp.Or(err, compareFields(stored[i], now[i], lostIn))
		}
	case map[string]any:
		now, _ := now.(map[string]any)
		if lost := lostIn(stored, now); lost != "" {
			return unknownField(lost)
		}

		for name, value := range stored {
			err = cmp.Or(err, compareFields(value, now[name], lostIn))
		}
	}
	return err
}

// fieldOnlyIn returns the name of a field that a has and b lacks, or "". It ignores the case of letters.
func fieldOnlyIn(a, b map[string]any) (found string) {
	has := map[string]bool{}
	for name := range b {
		has[strings.ToLower(name)] = true
	}

	for name := range a {
		if !has[strings.ToLower(name)] {
			found = max(found, name)
		}
	}
	return found
}
