package flowapi

import (
	"strings"
	"testing"
)

func TestCheckDepthCountsBothKindsOfBrackets(t *testing.T) {
	deepest := strings.Repeat(`[{"a":`, MaxDepth/2) + "1" + strings.Repeat("}]", MaxDepth/2)
	wide := "[" + strings.Repeat("{},", MaxDepth) + "1]"

	for value, isAllowed := range map[string]bool{deepest: true, wide: true, "[" + deepest + "]": false} {
		if err := CheckDepth("the input", []byte(value)); (err == nil) != isAllowed {
			t.Errorf("the error for %s is %v, want allowed = %t", value, err, isAllowed)
		}
	}
}
