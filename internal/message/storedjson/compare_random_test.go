package storedjson

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

// decodeLike decodes b into a new value of v's type, as far as that is possible.
func decodeLike(v reflect.Value, b []byte) reflect.Value {
	read := reflect.New(v.Type())
	_ = json.Unmarshal(b, read.Interface()) // The caller compares the result.
	return read.Elem()
}

func TestDrawnValueIsRefusedExactlyIfItChanges(t *testing.T) {
	const seeds = 3000
	refused := 0
	for seed := range uint64(seeds) {
		// An effect encodes a pointer to its result, and a workflow encodes the value.
		pointer := draw(seed)
		for _, v := range []reflect.Value{pointer, pointer.Elem()} {
			b, err := json.Marshal(v.Interface())
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}

			// The pointer is not part of the value, so null does not make it nil.
			read := decodeLike(pointer.Elem(), b)
			isEqual := reflect.DeepEqual(pointer.Elem().Interface(), read.Interface())
			if v == pointer {
				read = read.Addr()
			}

			err = Compare([]any{v.Interface()}, []any{read.Interface()})
			if isEqual != (err == nil) {
				t.Errorf("seed %d: %#v comes back from %s as %#v, and the error is %v", seed, v, b, read, err)
			}
			if err != nil {
				refused++
			}
		}
	}

	if share := float64(refused) / (2 * seeds); share < 0.2 || share > 0.8 {
		t.Errorf("%.0f%% of the values are refused, want many of both kinds", 100*share)
	}
}

// Each line of the fixture has a seed, whether 0.14.0 has encoded the value or a pointer to it, the stored JSON, and
// the JSON of what that release has read from it.
func TestValuesThatAReleaseHasStoredAreWrittenAndReadAlike(t *testing.T) {
	fixture, err := os.ReadFile("testdata/0.14.0.txt")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(fixture)) {
		var seed uint64
		var form, stored, wantRead string
		if _, err := fmt.Sscanf(line, "%d %s %q %q", &seed, &form, &stored, &wantRead); err != nil {
			t.Fatalf("read %q: %v", line, err)
		}

		pointer := draw(seed)
		v := map[string]reflect.Value{"pointer": pointer, "value": pointer.Elem()}[form]
		if b, _ := json.Marshal(v.Interface()); string(b) != stored {
			t.Errorf("seed %d: the %s is written as %s, want %s", seed, form, b, stored)
		}

		read := reflect.New(pointer.Type().Elem())
		_, err := decodeInto(read, []byte(stored))
		if got, _ := json.Marshal(read.Interface()); string(got) != wantRead || err != nil {
			t.Errorf("seed %d: %s is read as %s with the error %v, want %s", seed, stored, got, err, wantRead)
		}
	}
}
