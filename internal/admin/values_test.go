package admin

import "testing"

func TestDepthIgnoresTexts(t *testing.T) {
	for value, want := range map[string]int{
		`1`:                0,
		`[[],[{}],[]]`:     3,
		`{"[[":"{{"}`:      1,
		`["\"[[","\\",[]]`: 2,
	} {
		if got := Depth([]byte(value)); got != want {
			t.Errorf("the depth of %s is %d, want %d", value, got, want)
		}
	}
}
