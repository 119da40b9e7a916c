package setup

import "testing"

func TestOptionalMounts(t *testing.T) {
	const file = "/run/systemd/generator/data.mount"
	for _, tt := range []struct {
		name  string
		mount mountUnit
		want  bool
	}{
		{"a disk in fstab", mountUnit{"FragmentPath": file, "RequiredBy": "a.service local-fs.target"}, false},
		{"a disk with nofail", mountUnit{"FragmentPath": file}, true},
		{"a file server in fstab", mountUnit{"FragmentPath": file, "RequiredBy": "remote-fs.target"}, true},
		{"a file server that was mounted by hand", mountUnit{"Type": "nfs4"}, true},
		{"a ZFS dataset", mountUnit{"Type": "zfs"}, false},
	} {
		if got := tt.mount.isOptional(); got != tt.want {
			t.Errorf("%s: isOptional() = %t, want %t", tt.name, got, tt.want)
		}
	}
}
