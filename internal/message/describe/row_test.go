package describe

import (
	"reflect"
	"strings"
	"testing"
)

func TestRowHasTheTextOfAnyOtherMap(t *testing.T) {
	for _, row := range []map[string]string{
		nil,
		{},
		{"": "", "a": "", "a b": "\"é\xff\n", "b": strings.Repeat("x", 300), "c": "1"},
	} {
		if got, want := Value(row), describeValue(reflect.ValueOf(row), 0); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
