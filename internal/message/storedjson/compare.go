package storedjson

import (
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"strconv"
	"unicode/utf8"
)

// maxExact is the limit up to which a float64 represents every integer exactly.
const maxExact = 1 << 53

// These texts say why a part of a value does not come back, and what the remedy is.
const (
	isUnexported = `JSON drops an unexported field; export it, tag it json:"-", or store only what later steps need`
	isNotUTF8    = "JSON replaces the bytes of a text that are not UTF-8; convert the text, or store it as a []byte"
	isRounded    = "an any gets each number back as a float64, which rounds this one; declare the number's type"
	isBase64     = "an any gets a []byte back as a string in Base64; declare the type []byte"
	hasMethods   = "JSON cannot decode an interface with methods; declare the value's own type"

	needsPointer = "its method for encoding has a pointer receiver, which JSON does not call here; " +
		"give that method a value receiver, or store a pointer to the value"
	isBesideEmbedded = "an embedded field passes its method for encoding on to the struct, which then writes only " +
		"that field; give the embedded field a name"
	isChanged = "JSON drops or changes it, as happens if two fields have one name in JSON, or if an UnmarshalJSON " +
		`has no matching MarshalJSON; give it a name of its own, add the method, or tag it json:"-"`
)

// Compare returns an error unless read equals v. The caller has passed v to package json, and has decoded the result
// into read. The error names the field and the remedy, but never a value, which may be a secret.
//
// Nil equals empty, and a value in an any may come back as plain JSON that has all its data. The comparison skips the
// fields with the tag json:"-", the caches of Protocol Buffers, and each value that its own method has encoded.
func Compare[T any](v, read T) error {
	d := position{}.compare(reflect.ValueOf(&v).Elem(), reflect.ValueOf(&read).Elem())
	if d == nil {
		return nil
	}
	return fmt.Errorf("value%s of the type %v would not come back as it is, because %s",
		d.path, withoutPointer(reflect.TypeFor[T]()), d.why)
}

// difference is a part of a value that does not come back as it was.
type difference struct {
	// path is such as ".Lines[].cents". It has no keys of maps, because those are data.
	path string
	why  string
}

// inside puts a step before the path. It returns nil for nil.
func (d *difference) inside(step string) *difference {
	if d != nil {
		d.path = step + d.path
	}
	return d
}

// differenceIf returns a difference with this reason if differs is true, and otherwise nil.
func differenceIf(differs bool, why string) *difference {
	if !differs {
		return nil
	}
	return &difference{why: why}
}

// position describes where a part stands in the whole value, which decides how package json treats it.
type position struct {
	// isAddressable says that package json calls the methods of a pointer to the part.
	isAddressable bool
	// isUntyped says that the part is inside an any, and comes back as plain JSON.
	isUntyped bool
	// isFlattened says that the part's fields are written among those of the struct around it, without its methods.
	isFlattened bool
}

// compare returns the first difference between two values of one type, or nil. A cycle in v does no harm, because the
// comparison ends where read ends.
func (p position) compare(v, read reflect.Value) *difference {
	traits := traitsOf(v.Type())
	if p.isUntyped && v.Type() == numberType {
		return differenceIf(!fitsFloat(v.String()), isRounded)
	}

	runsMethod := traits.writesAsValue || (traits.writesAsPointer && p.isAddressable)
	if (runsMethod && !p.isFlattened) || v.Type() == rawType {
		return p.compareSelfWritten(v, read, traits)
	}

	d := p.compareParts(v, read, traits)
	if d != nil && traits.writesAsPointer && !p.isFlattened {
		d.why = needsPointer
	}
	return d
}

// compareParts compares two values by their kind, and ignores their own methods.
func (p position) compareParts(v, read reflect.Value, traits *traits) *difference {
	switch v.Kind() {
	case reflect.Pointer:
		return p.comparePointers(v, read)
	case reflect.Interface:
		return p.compareInterfaces(v, read)
	case reflect.Struct:
		return p.compareFields(v, read, traits.fields)
	case reflect.Slice, reflect.Array:
		return p.compareLists(v, read)
	case reflect.Map:
		return p.compareMaps(v, read)
	case reflect.String:
		return compareTexts(v.String(), read.String())
	case reflect.Func:
		return differenceIf(!v.IsNil(), isChanged)
	default:
		if p.isUntyped && isLargeInteger(v) {
			return &difference{why: isRounded}
		}
		return differenceIf(!v.Equal(read), isChanged)
	}
}

func compareTexts(text, read string) *difference {
	switch {
	case text == read:
		return nil
	case utf8.ValidString(text):
		return &difference{why: isChanged}
	default:
		return &difference{why: isNotUTF8}
	}
}

func (p position) comparePointers(v, read reflect.Value) *difference {
	p.isAddressable = true
	switch {
	case v.IsNil():
		return differenceIf(!read.IsNil(), isChanged)
	case !read.IsNil():
		return p.compare(v.Elem(), read.Elem())
	case p.isFlattened: // An embedded pointer stays nil if none of its fields is written.
		return differenceIf(!v.Elem().IsZero() && !p.isWrittenAs(v, "{}"), isChanged)
	default:
		return differenceIf(!p.isWrittenAs(v, "null"), isChanged)
	}
}

func (p position) compareInterfaces(v, read reflect.Value) *difference {
	p = position{isUntyped: p.isUntyped}
	held := v.Elem()
	switch {
	case v.IsNil():
		return differenceIf(!read.IsNil(), isChanged)
	case read.IsNil() && v.NumMethod() > 0:
		return differenceIf(!p.isWrittenAs(held, "null"), hasMethods)
	case read.IsNil():
		return differenceIf(!p.isWrittenAs(held, "null"), isChanged)
	case held.Type() == read.Elem().Type():
		return p.compare(held, read.Elem())
	}

	// The value has come back as plain JSON. That has all its data if the value's own type can be restored from it.
	p.isUntyped = true
	if held.CanInt() || held.CanUint() || held.CanFloat() {
		return p.compare(held, held)
	}
	return p.compare(held, p.restored(held))
}

func (p position) compareLists(v, read reflect.Value) *difference {
	isSlice := v.Kind() == reflect.Slice
	isBytes := isSlice && v.Type().Elem() == reflect.TypeFor[byte]()
	switch {
	case v.Len() != read.Len():
		return &difference{why: isChanged}
	case isBytes && p.isUntyped:
		return differenceIf(v.Len() > 0, isBase64)
	case isBytes:
		return differenceIf(string(v.Bytes()) != string(read.Bytes()), isChanged)
	}

	items := position{isAddressable: p.isAddressable || isSlice, isUntyped: p.isUntyped}
	for i := range v.Len() {
		if d := items.compare(v.Index(i), read.Index(i)); d != nil {
			return d.inside("[]")
		}
	}
	return nil
}

func (p position) compareMaps(v, read reflect.Value) *difference {
	items := position{isUntyped: p.isUntyped}
	find := finderIn(read)
	for key, item := range v.Seq2() {
		readItem := find(key)
		if !readItem.IsValid() {
			if key.Kind() == reflect.String && !utf8.ValidString(key.String()) {
				return &difference{path: "[]", why: isNotUTF8}
			}
			return &difference{why: isChanged}
		}

		if d := items.compare(item, readItem); d != nil {
			return d.inside("[]")
		}
	}
	return differenceIf(v.Len() != read.Len(), isChanged)
}

// finderIn returns a function that looks a key up in a map. A key that encodes itself, such as a time, is found by its
// JSON. Package json calls no such method on a key that is a string.
func finderIn(m reflect.Value) func(key reflect.Value) reflect.Value {
	keyType := m.Type().Key()
	if keyType.Kind() == reflect.String || !WritesItself(withoutPointer(keyType)) {
		return m.MapIndex
	}

	items := map[string]reflect.Value{}
	for key, item := range m.Seq2() {
		items[position{}.written(key)] = item
	}
	return func(key reflect.Value) reflect.Value { return items[position{}.written(key)] }
}

func (p position) compareFields(v, read reflect.Value, fields []field) *difference {
	for _, f := range fields {
		if d := p.compareField(v, read, f); d != nil {
			return d.inside("." + f.name)
		}
	}
	return nil
}

// compareField compares one field of the structs v and read.
func (p position) compareField(v, read reflect.Value, f field) *difference {
	if !f.isUnexported {
		p.isFlattened = f.isFlattened
		p.isUntyped = p.isUntyped && !f.isQuoted
		return p.compare(fieldOf(v, f), fieldOf(read, f))
	}

	if isEmpty(v.Field(f.index)) {
		return nil
	}

	// The struct's UnmarshalJSON may have restored the field.
	isRestored := reflect.DeepEqual(fieldOf(v, f).Interface(), fieldOf(read, f).Interface())
	return differenceIf(!isRestored, isUnexported)
}

// compareSelfWritten compares a value that has a method for encoding. The method is trusted, so it remains to check
// that it has run, and that it is the type's own.
func (p position) compareSelfWritten(v, read reflect.Value, traits *traits) *difference {
	for _, f := range traits.fields {
		if f.mayLendMethod && p.isWrittenAs(v, p.written(fieldOf(v, f))) {
			return p.compareBesideEmbedded(v, read, traits.fields, f)
		}
	}

	if v.Type() == rawType && !utf8.Valid(v.Bytes()) {
		return differenceIf(p.isUntyped || utf8.Valid(read.Bytes()), isNotUTF8)
	}

	// A value that comes back as zero was left out, unless its methods have the same result when it stands alone.
	hasBecomeZero := read.IsZero() && !isEmpty(v) && !callsItselfZero(v)
	isLeftOut := hasBecomeZero && !p.restored(v).IsZero()
	return differenceIf(isLeftOut, isChanged)
}

// compareBesideEmbedded compares a struct whose JSON is only that of its embedded field lender.
func (p position) compareBesideEmbedded(v, read reflect.Value, fields []field, lender field) *difference {
	for _, f := range fields {
		f.isFlattened = false
		d := p.compareField(v, read, f)
		if d == nil {
			continue
		}

		if f.index != lender.index {
			d = &difference{why: isBesideEmbedded}
		}
		return d.inside("." + f.name)
	}
	return nil
}

// written returns the JSON of v by itself, or "" if it has none.
func (p position) written(v reflect.Value) string {
	// A method may panic, because the encoding of the whole value need not have called it.
	defer func() { _ = recover() }()

	if p.isAddressable {
		v = addressable(v).Addr()
	}
	b, _ := json.Marshal(v.Interface())
	return string(b)
}

func (p position) isWrittenAs(v reflect.Value, text string) bool { return p.written(v) == text }

// restored returns as much of v as comes back from its JSON.
func (p position) restored(v reflect.Value) (read reflect.Value) {
	// A method that panics has restored nothing.
	defer func() { _ = recover() }()

	read = reflect.New(v.Type()).Elem()
	_ = json.Unmarshal([]byte(p.written(v)), read.Addr().Interface())
	return read
}

// fieldOf returns a field of the struct v in a form that can be encoded, even if the field is unexported.
func fieldOf(v reflect.Value, f field) reflect.Value {
	value := v.Field(f.index)
	if value.CanInterface() {
		return value
	}

	value = addressable(v).Field(f.index)
	return reflect.NewAt(value.Type(), value.Addr().UnsafePointer()).Elem()
}

// addressable returns v, or a copy of it that has an address.
func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}

	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}

// callsItselfZero reports whether v has a method IsZero that returns true, so that the option omitzero leaves v out.
func callsItselfZero(v reflect.Value) bool {
	zeroer, hasMethod := reflect.TypeAssert[interface{ IsZero() bool }](addressable(v).Addr())
	return hasMethod && zeroer.IsZero()
}

// isLargeInteger reports whether v is an integer that a float64 may not represent exactly.
func isLargeInteger(v reflect.Value) bool {
	if v.CanUint() {
		return v.Uint() > maxExact
	}
	return v.CanInt() && (v.Int() > maxExact || v.Int() < -maxExact)
}

// fitsFloat reports whether a float64 keeps all digits of a number. An empty [json.Number] is written as 0.
func fitsFloat(number string) bool {
	float, _ := strconv.ParseFloat(number, 64)
	exact, isNumber := new(big.Rat).SetString(number)
	kept, isFinite := new(big.Rat).SetString(strconv.FormatFloat(float, 'g', -1, 64))

	areComparable := isNumber && isFinite
	return number == "" || (areComparable && exact.Cmp(kept) == 0)
}
