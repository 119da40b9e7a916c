package flowapi

import (
	"strings"
	"testing"
)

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

func TestCheckDepthCountsBothKindsOfBrackets(t *testing.T) {
	deepest := strings.Repeat(`[{"a":`, MaxDepth/2) + "1" + strings.Repeat("}]", MaxDepth/2)
	wide := "[" + strings.Repeat("{},", MaxDepth) + "1]"

	for value, isAllowed := range map[string]bool{deepest: true, wide: true, "[" + deepest + "]": false} {
		if err := CheckDepth("the input", []byte(value)); (err == nil) != isAllowed {
			t.Errorf("the error for %s is %v, want allowed = %t", value, err, isAllowed)
		}
	}
}
