package unitwork

import "testing"

func TestProcessBelongsToTheUnitOfItsCgroup(t *testing.T) {
	for cgroups, want := range map[string]bool{
		"0::/web.slice/io.service\n":        true,
		"0::/web.slice/_io.service\n":       true,
		"0::/web.slice/io.service/worker\n": true,
		"0::/web.slice/radio.service\n":     false,
		"":                                  false,
	} {
		if got := isInUnit(cgroups, "io.service"); got != want {
			t.Errorf("isInUnit(%q) = %v, want %v", cgroups, got, want)
		}
	}
}
