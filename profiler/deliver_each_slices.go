package profiler

import (
	"encoding"
	"fmt"
	"hash/maphash"
	"math"
	"math/bits"
	"reflect"
	"sync"
)

// An input may reuse a slice inside its items, as a json.Decoder does that fills one struct again and again. This file
// notices if such a slice changes between the reading of its item and the start of its part. The part cannot have made
// that change. The item's digest would not do, because it also covers shared state behind pointers, such as a counter.

// maxSliceDepth is how many levels of an item are searched for slices. It also ends the search in a cycle.
const maxSliceDepth = 8

var sliceSeed = maphash.MakeSeed()

// watchedSlice is a slice inside an item, with the hash that its elements had when the item was read.
type watchedSlice struct {
	elements reflect.Value
	hash     uint64
}

// watchSlices records the slices in v, which is the item's value or lies inside it. It follows no pointers and maps.
func (it *item) watchSlices(v reflect.Value, depth int) {
	if depth > maxSliceDepth {
		return
	}

	switch v.Kind() {
	case reflect.Interface:
		it.watchSlices(v.Elem(), depth+1)
	case reflect.Struct:
		if hasMutex(v) || hasOwnText(v) {
			return
		}
		for i := range v.NumField() {
			it.watchSlices(v.Field(i), depth+1)
		}
	case reflect.Array:
		it.watchElements(v, depth+1)
	case reflect.Slice:
		elements := v.Slice(0, v.Len()) // The input cannot change the bounds of this copy.
		it.watched = append(it.watched, watchedSlice{elements, hashElements(elements)})
		it.watchElements(elements, depth+1)
	}
}

// hasMutex reports whether a struct has a mutex. Other goroutines may then change it at any time, as with a sql.DB.
func hasMutex(v reflect.Value) bool {
	for i := range v.NumField() {
		switch v.Field(i).Type() {
		case reflect.TypeFor[sync.Mutex](), reflect.TypeFor[sync.RWMutex]():
			return true
		}
	}
	return false
}

// hasOwnText reports whether a struct is compared by its MarshalText. Its slices then need not belong to the item, and
// may be as large as the whole input.
func hasOwnText(v reflect.Value) bool {
	return reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// watchElements records the slices inside the elements of a list.
func (it *item) watchElements(list reflect.Value, depth int) {
	if !mayHoldSlice(list.Type().Elem()) {
		return
	}
	for i := range list.Len() {
		it.watchSlices(list.Index(i), depth)
	}
}

// mayHoldSlice reports whether a value of this type can contain a slice that is not behind a pointer or in a map.
func mayHoldSlice(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Interface, reflect.Slice:
		return true
	case reflect.Array:
		return mayHoldSlice(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if mayHoldSlice(t.Field(i).Type) {
				return true
			}
		}
	}
	return false
}

// checkSlices returns an error if a slice inside the item has changed before the program's function has first seen it.
// The error is permanent, because further deliveries would creep through the input and hide the mistake.
func (it *item) checkSlices() error {
	for _, s := range it.watched {
		it.isOverwritten = it.isOverwritten || !s.isUnchanged()
	}
	it.watched = nil // From now on, the function may write to its own item.

	if !it.isOverwritten {
		return nil
	}
	return Permanent(fmt.Errorf("the input has overwritten item %d, and perhaps items in progress; "+
		"give each %T slices of its own, and refer to data that items share by a pointer", it.number, it.value))
}

// isUnchanged reports whether the slice still has the elements with which it was read.
func (s watchedSlice) isUnchanged() bool {
	// A faulty input may be writing an interface right now. Reading half of it can panic, and the result is then false.
	defer func() { _ = recover() }()
	return hashElements(s.elements) == s.hash
}

// hashElements returns a hash of the elements of a slice or an array.
func hashElements(list reflect.Value) (hash uint64) {
	if list.Kind() == reflect.Slice && list.Type().Elem().Kind() == reflect.Uint8 {
		return maphash.Bytes(sliceSeed, list.Bytes())
	}

	for i := range list.Len() {
		hash = hashPair(hash, hashShallow(list.Index(i)))
	}
	return hash
}

// hashShallow returns a hash of the value itself. Strings and slices count by their address and length, because those
// two may not belong together while a faulty input writes them.
func hashShallow(v reflect.Value) (hash uint64) {
	switch v.Kind() {
	case reflect.String, reflect.Slice:
		return hashPair(uint64(v.Pointer()), uint64(v.Len()))
	case reflect.Pointer, reflect.Map:
		return uint64(v.Pointer())
	case reflect.Interface:
		return hashShallow(v.Elem())
	case reflect.Array:
		return hashElements(v)
	case reflect.Struct:
		for i := range v.NumField() {
			hash = hashPair(hash, hashShallow(v.Field(i)))
		}
		return hash
	}
	return bitsOf(v)
}

// bitsOf returns the bits of a number or a bool, and 0 for any other value.
func bitsOf(v reflect.Value) uint64 {
	switch {
	case v.CanInt():
		return uint64(v.Int())
	case v.CanUint():
		return v.Uint()
	case v.CanFloat():
		return math.Float64bits(v.Float())
	case v.CanComplex():
		return hashPair(math.Float64bits(real(v.Complex())), math.Float64bits(imag(v.Complex())))
	case v.Kind() == reflect.Bool && v.Bool():
		return 1
	}
	return 0
}

// hashPair adds a value to a hash. Each step is reversible, so a change of either one always changes the result.
// Package maphash is too slow to be called for each element of a long slice.
func hashPair(hash, value uint64) uint64 {
	const oddFactor = 0x9e3779b97f4a7c15
	return bits.RotateLeft64(hash*oddFactor, 29)*oddFactor + value
}
