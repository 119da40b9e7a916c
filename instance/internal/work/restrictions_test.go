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
	free := proc("CapBnd:\t000001ffffffffff\nNoNewPrivs:\t0\nSeccomp:\t0\n",
		"22 1 8:1 / / rw,relatime - ext4\n23 22 8:2 / /usr ro,nodev - ext4\n")
	if none := restrictionsOf(fstest.MapFS{}); free != "" || none != "" {
		t.Errorf("without restrictions: %q, and without /proc: %q", free, none)
	}
	unit := proc("CapBnd:\t0000000000003000\nNoNewPrivs:\t1\nSeccomp:\t2\n",
		"22 1 8:1 / / ro,nosuid,relatime - ext4\n"+
			"23 22 0:5 /systemd/inaccessible/dir /home ro,nosuid - tmpfs tmpfs rw\n"+
			"24 22 8:1 /tmp/systemd-private-1f-interlok-ha.service-x/tmp /tmp rw - ext4\n"+
			"25 22 0:6 / /dev ro,nosuid,noexec - tmpfs tmpfs rw\n")
	for want := range strings.FieldsSeq("ProtectSystem= ProtectHome= PrivateTmp= PrivateDevices= " +
		"CapabilityBoundingSet= NoNewPrivileges= SystemCallFilter=") {
		if !strings.Contains(unit, want) {
			t.Errorf("%q does not name %s", unit, want)
		}
	}
}
