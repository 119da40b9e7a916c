package work

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestRestrictions(t *testing.T) {
	proc := func(status, mountinfo string) string {
		return restrictionsOf(fstest.MapFS{"status": {Data: []byte(status)}, "mountinfo": {Data: []byte(mountinfo)}})
	}
	free := proc("NoNewPrivs:\t0\nSeccomp:\t0\n", "22 1 8:1 / / rw,relatime - ext4\n23 22 8:2 / /usr ro,nodev - ext4\n")
	if none := restrictionsOf(fstest.MapFS{}); free != "" || none != "" {
		t.Errorf("without restrictions: %q, and without /proc: %q", free, none)
	}
	unit := proc("NoNewPrivs:\t1\nSeccomp:\t2\n", "22 1 8:1 / / ro,nosuid,relatime - ext4\n")
	for _, want := range []string{"NoNewPrivileges=", "ProtectSystem=", "SystemCallFilter="} {
		if !strings.Contains(unit, want) {
			t.Errorf("%q does not name %s", unit, want)
		}
	}
}
