//go:build linux

// Package rig has what the benchmarks of a durable cluster share.
package rig

import (
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Settings returns those settings of `interlok-ha init` that affect the speed, followed by more.
func Settings(more ...string) []string {
	return slices.Concat([]string{
		"failover.delay=200",
		"failover.retries=15",
		"failover.quorum=2",
		"failover.cache.commit=disk",
		"failover.key=" + strings.Repeat("bench", 9)[:42] + "A=",
	}, more)
}

// NeedDisk fails the test if syncs would cost nothing.
func NeedDisk(t *testing.T) {
	t.Helper()
	var fs unix.Statfs_t
	if err := unix.Statfs(os.TempDir(), &fs); err == nil && fs.Type == unix.TMPFS_MAGIC {
		t.Fatalf("%s is in memory; set TMPDIR to a directory on a disk", os.TempDir())
	}
}
