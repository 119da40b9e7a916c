package main

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestDevRehearsesOnlyWithItsFlag(t *testing.T) {
	system.Test(t)
	t.Parallel()
	for flag, want := range map[string]map[string]int{
		"--rehearse": {
			"the handler runs":              2,
			"it is a durable workflow":      2, // The summary repeats each warning.
			"its hooks only report":         2,
			"orders: 1 message rehearsed\n": 1,
			"before 0.13.0":                 0,
			"embeds an instance":            1,
		},
		"--rehearse=false": {"the handler runs": 1, "rehears": 0, "Rehearsal": 0},
	} {
		shop := project{t, t.TempDir(), system.SocketDir(t)}
		out, err := shop.command("dev", flag, "--", "test-shop").CombinedOutput()
		if err != nil {
			t.Fatalf("dev %s: %v: %s", flag, err, out)
		}

		for text, times := range want {
			if got := strings.Count(string(out), text); got != times {
				t.Errorf("dev %s prints %q %d times, want %d times:\n%s", flag, text, got, times, out)
			}
		}
	}
}
