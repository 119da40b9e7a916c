package profiler

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/storedjson"
)

// This file makes sure that JSON never changes the result of an effect without a warning or an error.

// encodeResult returns the JSON of an effect's result. It also replaces the result by the value decoded from that JSON,
// so that the first delivery sees the same value as later ones.
//
// The result stays unchanged after an error. It also stays unchanged if its MarshalJSON adds a field that the type
// lacks, because programs rely on the original in that case. The JSON is then returned without that field.
func encodeResult[T any](workflow *Step, effect string, result *T) ([]byte, error) {
	if actual := reflect.TypeOf(*result); actual != nil && actual != reflect.TypeFor[T]() { // T is an interface
		if err := checkResultType(actual); err != nil {
			return nil, err
		}
	}

	b, err := json.Marshal(result)
	if err != nil {
		return nil, err
	}
	stored, skipped, err := storedjson.Decode[T](b)
	switch {
	case err != nil:
		return nil, fmt.Errorf("its JSON cannot be read back: %w", err)
	case !skipped:
		workflow.warnOfLoss(effect, reflect.ValueOf(result).Elem())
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

// lossyResult is the key under which a warning about a result that JSON changes is remembered. The warning is logged
// once for each effect name and result type.
type lossyResult struct {
	effect     string
	resultType reflect.Type
}

// warnOfLoss logs a field of a result that JSON drops or rounds. It never logs the value, which may be a secret.
func (s *Step) warnOfLoss(effect string, result reflect.Value) {
	field, found := storedjson.LostField(result)
	if !found {
		return
	}

	t := reflect.TypeOf(result.Interface())
	if _, warned := s.profiler.deliveries.warnedOfLoss.LoadOrStore(lossyResult{effect, t}, true); !warned {
		slog.Warn("profiler: the handler does not get a field of an effect's result as it was, because JSON drops "+
			"unexported fields and rounds large integers in an any; export the field, give it a type that JSON "+
			`keeps, or tag it with json:"-"`,
			"workflow", s.name, "effect", effect, "type", t.String(), "field", "result"+field)
	}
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
	pointer := reflect.PointerTo(t)
	encodesItself := pointer.Implements(reflect.TypeFor[json.Marshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	if encodesItself || slices.Contains(outer, t) {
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
