package setup

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
)

var clusterLine = regexp.MustCompile(`(?m)^[ \t]*failover\.cluster[ \t=:]+(\S+)`)

// OfFirstCluster returns those of the running instances that a subcommand may mean if it names no cluster. If the
// service of the package is set up, that is never the instance of a later cluster, even while the first is stopped.
// The caller need not be allowed to read the settings. root is "/", except in tests.
func OfFirstCluster(root string, running []admin.Found) []admin.Found {
	dir := filepath.Join(root, SystemDir)
	text, closed := read(filepath.Join(dir, SettingsFile))
	isEnabled := exists(filepath.Join(root, unitDir, "multi-user.target.wants", Service))
	if closed == nil && !isEnabled && !strings.Contains(text, writtenBy) {
		return running
	}
	line := clusterLine.FindStringSubmatch(text)
	isOther := func(f admin.Found) bool { return line == nil || f.Cluster != line[1] }
	if named := slices.DeleteFunc(slices.Clone(running), isOther); len(named) > 0 {
		return named
	}
	return slices.DeleteFunc(slices.Clone(running), func(f admin.Found) bool {
		return exists(filepath.Join(dir, f.Cluster))
	})
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
