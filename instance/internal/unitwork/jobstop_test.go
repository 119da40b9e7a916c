package unitwork

import "testing"

func TestWaitForJobsSparesOnlyTheService(t *testing.T) {
	for cgroups, want := range map[string]bool{
		"0::/web.slice/shop.service\n":          true,
		"0::/web.slice/shop.service/worker\n":   true,
		"0::/web.slice/backup.service\n":        false,
		"0::/web.slice/backup.service/worker\n": false,
		"0::/system.slice/docker-1f.scope\n":    false,
		"0::/user.slice/session-4.scope\n":      false,
		"":                                      false, // A TCP connection does not reveal its process.
	} {
		if got := isOfService(cgroups, "web.slice", []string{"backup.service"}); got != want {
			t.Errorf("isOfService(%q) = %v, want %v", cgroups, got, want)
		}
	}
}
