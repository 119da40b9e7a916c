package folder

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestTypeOfFUSEIsFoundByTheDevice(t *testing.T) {
	const table = `21 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
40 21 0:41 / /mnt/a\040-\040b rw,nosuid - fuse.rclone :sftp:/share rw,user_id=0
41 21 0:4 / /mnt/fuse rw,nosuid shared:7 master:2 - fuse.sshfs nas:/share rw,user_id=0
42 21 0:43 / /mnt/dav rw - fuse https://nas/share rw
43 21 0:44 / /mnt/nfs rw - nfs4 fuse:/share rw
`
	for device, want := range map[string]string{
		"8:1":  "",
		"0:41": "fuse.rclone",
		"0:4":  "fuse.sshfs",
		"0:43": "fuse",
		"0:44": "",
		"0:99": "",
	} {
		if got := fuseTypeIn(strings.NewReader(table), device); got != want {
			t.Errorf("the type of %s = %q, want %q", device, got, want)
		}
	}
}

func TestFreeInodesDoNotCountOnFUSE(t *testing.T) {
	for name, c := range map[string]struct {
		stat unix.Statfs_t
		want error
	}{
		"ext4 without inodes": {unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Files: 9}, unix.ENOSPC},
		"FUSE without inodes": {unix.Statfs_t{Type: unix.FUSE_SUPER_MAGIC, Files: 9}, nil},
		"FUSE without blocks": {unix.Statfs_t{Type: unix.FUSE_SUPER_MAGIC, Blocks: 9}, unix.ENOSPC},
	} {
		if got := whyUnwritable(&c.stat); !errors.Is(got, c.want) {
			t.Errorf("%s gives %v, want %v", name, got, c.want)
		}
	}
}
