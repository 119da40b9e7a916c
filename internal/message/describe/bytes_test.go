package describe

import (
	"reflect"
	"testing"
)

// An array takes the general way, whose texts earlier releases have stored for slices too.
func TestSliceOfBytesHasTheTextOfAnArray(t *testing.T) {
	var all [256]byte
	for i := range all {
		all[i] = byte(i)
	}

	type raw []byte
	array := reflect.ValueOf(struct{ hidden [256]byte }{all})
	slice := reflect.ValueOf(struct{ hidden raw }{all[:]})

	for depth := range maxDepth + 2 {
		if got, want := describeValue(slice, depth), describeValue(array, depth); got != want {
			t.Errorf("at the depth %d the text is %q, want %q", depth, got, want)
		}
	}
	if got := Value([]byte{}); got != "{}" {
		t.Errorf("an empty slice has the text %q, want {}", got)
	}
}
