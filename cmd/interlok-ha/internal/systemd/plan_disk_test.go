package systemd

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestFindMount(t *testing.T) {
	dir := t.TempDir()
	for pid, table := range map[string]string{
		"1":  "22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n30 22 8:32 /www /var/www rw - ext4 /dev/sdc rw\n",
		"77": "90 80 253:0 / /data rw - xfs /dev/mapper/a rw\n91 80 0:51 / /b rw - btrfs /dev/sdd rw\n",
	} {
		if err := os.CopyFS(filepath.Join(dir, pid), mountTable(table)); err != nil {
			t.Fatal(err)
		}
	}
	for device, want := range map[string]string{
		"/dev/sdb 8:16":   "",
		"/dev/sdc 8:32":   "at /var/www",
		"/dev/dm-0 253:0": "at /data for the process 77",
		"/dev/sdd 8:48":   "at /b for the process 77",
	} {
		if got := findMount(filepath.Join(dir, "*", "mountinfo"), names(device)); got != want {
			t.Errorf("%s: %q, want %q", device, got, want)
		}
	}
	if got := deviceUnit("/dev/disk/by-label/my_data.1"); got != `dev-disk-by\x2dlabel-my_data.1.device` {
		t.Errorf("the unit of the device is %s", got)
	}
}

func mountTable(text string) fstest.MapFS { return fstest.MapFS{"mountinfo": {Data: []byte(text)}} }

func TestMountedByAll(t *testing.T) {
	m := Mount{Where: "/srv/data", What: "/dev/disk/by-label/data"}
	for fstab, want := range map[string]bool{
		"UUID=1 /srv/data/ ext4 defaults 0 0":    true,
		"LABEL=data /mnt ext4":                   true,
		"LABEL=data /srv/data ext4 rw,noauto":    false,
		"#LABEL=data /srv/data ext4 defaults\n":  false,
		"\nLABEL=other /srv ext4 defaults 0 2\n": false,
	} {
		if m.mountedByAll(fstab) != want {
			t.Errorf("%q: want %v", fstab, want)
		}
	}
}
