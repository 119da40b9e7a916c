package flow

import "testing"

func TestGoroutineIsKnownAtAnyDepth(t *testing.T) {
	var deep func(n int) string
	deep = func(n int) string {
		if n == 0 {
			return currentGoroutine()
		}
		return deep(n - 1)
	}
	for depth := range 200 {
		var got [2]string
		asWorkflow(func() { got[0] = deep(depth) })
		asStep(func() { got[1] = deep(depth) })
		if other := deep(depth); got != [2]string{ofWorkflow, ofStep} || other[0] > '9' {
			t.Fatalf("at the depth %d: %q and %q", depth, got, other)
		}
	}
}
