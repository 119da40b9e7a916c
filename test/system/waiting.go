package system

import (
	"flag"
	"testing"
)

// MostlyWaits calls t.Parallel for a test that spends its time waiting. A test that counts the goroutines or the memory
// of the whole process must not call it.
func MostlyWaits(t *testing.T) {
	t.Helper()
	t.Parallel()
}

// WaitTogether lets more tests run at once than there are cores, unless -parallel is given. TestMain calls it in a
// package whose parallel tests mostly wait.
func WaitTogether() {
	if !flag.Parsed() { // A second call would double the values of a flag that may be repeated.
		flag.Parse()
	}
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", "10") // The flag exists, and takes a number.
	}
}
