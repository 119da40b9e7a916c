package folder

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// cachingMount checks whether the file system of dir may report outdated file sizes. If so, it returns the file
// system's type, and otherwise "". Any FUSE mount may report outdated sizes, except for sshfs, which requests the size
// from its server when a file is opened.
func cachingMount(dir string) string {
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
	return cachingType(table, fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device)))
}

// cachingType is like cachingMount, but looks up a device in a mount table. The table has the format of
// proc_pid_mountinfo(5):
//
//	ID PARENT MAJOR:MINOR ROOT MOUNTPOINT OPTIONS [TAG…] - TYPE SOURCE OPTIONS
func cachingType(table io.Reader, device string) string {
	for lines := bufio.NewScanner(table); lines.Scan(); {
		mount, fileSystem, _ := strings.Cut(lines.Text(), " - ")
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
