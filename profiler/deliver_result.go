package profiler

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/storedjson"
)

// This file makes sure that JSON never changes the result of an effect without an error.

// encodeResult returns the JSON of an effect's result. It also replaces the result by the value decoded from that JSON,
// so that the first delivery sees the same value as later ones.
//
// The result stays unchanged after an error. It also stays unchanged if its MarshalJSON adds a field that the type
// lacks, because programs rely on the original in that case. The JSON is then returned without that field.
func encodeResult[T any](result *T) ([]byte, error) {
	if actual := reflect.TypeOf(*result); actual != nil && actual != reflect.TypeFor[T]() { // T is an interface
		if err := checkResultType(actual); err != nil {
			return nil, err
		}
	}

	b, err := json.Marshal(result)
	if err != nil {
		return nil, fmt.Errorf("%w; return only what later steps need", storedjson.EncodingError(err))
	}

	stored, skipped, err := storedjson.Decode[T](b)

	// The comparison comes first, because it also names the field that decoding has failed to fill.
	if err := storedjson.Compare(result, &stored); err != nil {
		return nil, err
	}

	switch {
	case err != nil:
		return nil, fmt.Errorf("its JSON cannot be read back: %s; return only what later steps need", err.Error())
	case !skipped:
		*result = stored
		return b, nil
	}

	if stripped, ok := storedjson.Strip(result, b); ok {
		return stripped, nil
	}
	return nil, errors.New("it would not come back the same from what its MarshalJSON writes, " +
		"as happens to an unexported field, or to an int or a struct in a field of the type any; " +
		"give the type an UnmarshalJSON, or return only what later steps need")
}

// decodeResult decodes a stored result. It fails if the JSON has a field that T lacks, because the program has then
// renamed or removed that field. A field that a MarshalJSON method of T still writes is accepted.
func decodeResult[T any](b []byte) (T, error) {
	result, skipped, err := storedjson.Decode[T](b)
	if skipped {
		err = storedjson.CheckSkipped[T](b)
	}
	if err != nil {
		return *new(T), err
	}
	return result, nil
}

// resultTypes caches the outcome of checkResultType for each reflect.Type.
var resultTypes sync.Map

// checkResultType returns an error if JSON would store nothing of a value with this type.
func checkResultType(t reflect.Type) error {
	outcome, known := resultTypes.Load(t)
	if !known {
		if why := whyUnstorable(t, nil); why != "" {
			outcome = fmt.Errorf("a result of the type %v cannot be stored as JSON, because %s; "+
				"return what later steps need, such as an id", t, why)
		}
		resultTypes.Store(t, outcome)
	}
	err, _ := outcome.(error)
	return err
}

// whyUnstorable returns why JSON would store nothing of t, or "". outer lists the types that contain t.
func whyUnstorable(t reflect.Type, outer []reflect.Type) string {
	if storedjson.WritesItself(t) || slices.Contains(outer, t) {
		return ""
	}

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return whyUnstorable(t.Elem(), append(outer, t))
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return fmt.Sprintf("JSON has no form for %v", t)
	case reflect.Interface:
		if t.NumMethod() > 0 {
			return fmt.Sprintf("%v is an interface with methods", t)
		}
	case reflect.Struct:
		if t.NumField() > 0 && !slices.ContainsFunc(reflect.VisibleFields(t), isStoredField) {
			return fmt.Sprintf("%v has no exported field", t)
		}
	default:
	}
	return ""
}

// isStoredField reports whether JSON stores this field. An embedded struct counts only through its own fields.
func isStoredField(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	tag := f.Tag.Get("json")
	isFlattened := f.Anonymous && t.Kind() == reflect.Struct && tag == ""
	return f.IsExported() && tag != "-" && !isFlattened
}
