package shell

import (
	"os"
	"path/filepath"
	"regexp"

	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// This file finds out whether a cluster is the first of this machine.

// init and join write the settings of a machine's first cluster to this place, and those of others to its subfolders.
const (
	SystemDir    = "/etc/interlok-ha"
	SettingsFile = "bootstrap.properties"
)

// TargetOf returns the target of an instance with this cluster name and file of settings. It may look at the disk.
func TargetOf(cluster, file string) Target {
	path, err := filepath.Abs(file)
	if file == "" || err != nil || filepath.Dir(path) == SystemDir {
		return Target{}
	}

	if isInSubfolder(path) || hasOtherFirstCluster(SystemDir, cluster) {
		return Target{Cluster: cluster, File: path}
	}
	return Target{}
}

// Installed returns the target of the cluster with this name, for a caller that has no settings. It looks at the disk.
func Installed(cluster string) Target {
	// Only the folder is examined, because the caller may not be allowed to enter it.
	dir := filepath.Join(SystemDir, cluster)
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		return TargetOf(cluster, filepath.Join(dir, SettingsFile))
	}

	if hasOtherFirstCluster(SystemDir, cluster) {
		return Target{Cluster: cluster}
	}
	return Target{}
}

// OfSocket returns the target of the instance with this socket, which lies in a folder with the name of its cluster.
func OfSocket(path string) Target {
	if dir := filepath.Dir(path); filepath.Dir(dir) == "/run/interlok-ha" {
		return Installed(filepath.Base(dir))
	}
	return Target{}
}

func isInSubfolder(file string) bool { return filepath.Dir(filepath.Dir(file)) == SystemDir }

var clusterLine = regexp.MustCompile(`(?m)^[ \t]*failover\.cluster[ \t=:]+(\S+)`)

// ClusterIn returns failover.cluster as the text of a file of settings has it, or "" if the text lacks it.
func ClusterIn(settings string) string {
	if line := clusterLine.FindStringSubmatch(settings); line != nil {
		return line[1]
	}
	return ""
}

// hasOtherFirstCluster reports whether dir has the settings of a cluster with another name. Settings without a key are
// only the example of the package.
func hasOtherFirstCluster(dir, cluster string) bool {
	if _, err := os.Stat(filepath.Join(dir, "key")); err != nil {
		return false
	}

	settings, _, _ := smallfile.Read(filepath.Join(dir, SettingsFile)) // After an error, the name is not known.
	first := ClusterIn(string(settings))
	return first != "" && first != cluster
}
