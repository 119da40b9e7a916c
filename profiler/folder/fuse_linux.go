package folder

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// fuseType looks the folder's device up in the table of mounts.
func (localDisk) fuseType(dir string) string {
	// This call spares other file systems the table, which can be long.
	var fileSystem unix.Statfs_t
	if unix.Statfs(dir, &fileSystem) == nil && fileSystem.Type != unix.FUSE_SUPER_MAGIC {
		return ""
	}

	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return ""
	}

	table, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return ""
	}
	defer table.Close()

	device := uint64(stat.Dev) //nolint:unconvert // Dev has 32 bits on MIPS.
	return fuseTypeIn(table, fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device)))
}

// fuseTypeIn returns the type of a device's file system if that is FUSE, and otherwise "". The table has the format of
// proc_pid_mountinfo(5):
//
//	ID PARENT MAJOR:MINOR ROOT MOUNTPOINT OPTIONS [TAG…] - TYPE SOURCE OPTIONS
func fuseTypeIn(table io.Reader, device string) string {
	for lines := bufio.NewScanner(table); lines.Scan(); {
		mount, fileSystem, _ := strings.Cut(lines.Text(), " - ")
		if fields := strings.Fields(mount); len(fields) < 3 || fields[2] != device {
			continue
		}

		kind, _, _ := strings.Cut(fileSystem, " ")
		if strings.HasPrefix(kind, "fuse") {
			return kind
		}
	}
	return ""
}
