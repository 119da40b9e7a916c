package effort

import (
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
