package effort

import (
	"maps"
	"os"
	"testing"
)

func TestRunCountsBeforeFlagsAreParsed(t *testing.T) {
	t.Setenv("THOROUGH_TESTS", "")
	defer func(args []string) { os.Args = args }(os.Args)
	for arg, want := range map[string]int{"-test.v=true": 5, "-test.run=TestModel": 60} {
		os.Args = []string{"model.test", arg}
		if got := Count(5, 60); got != want {
			t.Errorf("with %s the count is %d, want %d", arg, got, want)
		}
	}
}

func TestOnlyAPlainRunLeavesOutNamedCases(t *testing.T) {
	defer func(args []string) { os.Args = args }(os.Args)
	os.Args = []string{"model.test"}

	all := map[string]int{"c": 3, "a": 1, "d": 4, "b": 2}
	for thorough, want := range map[string]map[string]int{"": {"a": 1, "c": 3}, "1": all} {
		t.Setenv("THOROUGH_TESTS", thorough)
		if got := EveryNamed(2, all); !maps.Equal(got, want) {
			t.Errorf("with THOROUGH_TESTS=%s the cases are %v, want %v", thorough, got, want)
		}
	}
}
