package folder

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// cachingMount returns the type of a folder's file system if that may show an outdated size, and otherwise "". That
// applies to all mounts by FUSE but those of sshfs, which requests the size from its server when a file is opened.
func cachingMount(dir string) string {
	var stat unix.Stat_t
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil || unix.Stat(dir, &stat) != nil {
		return ""
	}

	device := uint64(stat.Dev) //nolint:unconvert // Dev has 32 bits on MIPS.
	return cachingType(string(table), fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device)))
}

// cachingType is like cachingMount for a device in a table with the format of proc_pid_mountinfo(5):
//
//	ID PARENT MAJOR:MINOR ROOT MOUNTPOINT OPTIONS [TAG…] - TYPE SOURCE OPTIONS
func cachingType(table, device string) string {
	for line := range strings.Lines(table) {
		mount, fileSystem, _ := strings.Cut(line, " - ")
		if fields := strings.Fields(mount); len(fields) < 3 || fields[2] != device {
			continue
		}

		kind, _, _ := strings.Cut(fileSystem, " ")
		if strings.HasPrefix(kind, "fuse") && kind != "fuse.sshfs" {
			return kind
		}
	}
	return ""
}
