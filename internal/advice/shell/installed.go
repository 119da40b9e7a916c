package shell

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// This file finds out whether a cluster is the first of this machine.

// init and join write the settings of a machine's first cluster to this place, and those of others to its subfolders.
const (
	SystemDir    = "/etc/interlok-ha"
	SettingsFile = "bootstrap.properties"
)

// Root is the folder below which SystemDir is looked for. It is a variable for the tests.
var Root = "/"

// OfInstance returns the target of an instance. One whose settings come from flags or from a program has no file, but
// subcommands find it by its socket all the same.
func OfInstance(cluster, file, socket string) Target {
	if file == "" {
		return OfSocket(socket)
	}
	return TargetOf(cluster, file)
}

// TargetOf returns the target of an instance with this cluster name and file of settings. It may look at the disk.
func TargetOf(cluster, file string) Target {
	path, err := filepath.Abs(file)
	if file == "" || err != nil || path == filepath.Join(SystemDir, SettingsFile) {
		return Target{}
	}

	if isInSubfolder(path) || hasOtherFirstCluster(cluster) {
		return Target{Cluster: cluster, File: path}
	}
	return Target{}
}

// Installed returns the target of the cluster with this name, for a caller that has no settings. It looks at the disk.
func Installed(cluster string) Target {
	if cluster == firstCluster() {
		return Target{}
	}

	// A folder that the caller may not enter is taken to have the file.
	file := filepath.Join(SystemDir, cluster, SettingsFile)
	if _, err := os.Stat(filepath.Join(Root, file)); err == nil || errors.Is(err, fs.ErrPermission) {
		return TargetOf(cluster, file)
	}

	if hasOtherFirstCluster(cluster) {
		return Target{Cluster: cluster}
	}
	return Target{}
}

// OfSocket returns the target of the instance with this socket, which lies in a folder with the name of its cluster.
// The socket of dev has no suffix, and --cluster would miss it.
func OfSocket(path string) Target {
	if dir := filepath.Dir(path); filepath.Dir(dir) == "/run/interlok-ha" && filepath.Ext(path) == ".sock" {
		return Installed(filepath.Base(dir))
	}
	return Target{}
}

// isInSubfolder reports whether a service of the package's template would read this file.
func isInSubfolder(file string) bool {
	return filepath.Dir(filepath.Dir(file)) == SystemDir && filepath.Base(file) == SettingsFile
}

var clusterLine = regexp.MustCompile(`(?m)^[ \t]*failover\.cluster[ \t=:]+(\S+)`)

// ClusterIn returns failover.cluster as the text of a file of settings has it, or "" if the text lacks it.
func ClusterIn(settings string) string {
	if line := clusterLine.FindStringSubmatch(settings); line != nil {
		return line[1]
	}
	return ""
}

func hasOtherFirstCluster(cluster string) bool {
	first := firstCluster()
	return first != "" && first != cluster
}

// firstCluster returns the name of this machine's first cluster, or "" if it is not known. Settings without a key are
// only the example of the package.
func firstCluster() string {
	dir := filepath.Join(Root, SystemDir)
	if _, err := os.Stat(filepath.Join(dir, "key")); err != nil {
		return ""
	}

	settings, _, _ := smallfile.Read(filepath.Join(dir, SettingsFile)) // After an error, the name is not known.
	return ClusterIn(string(settings))
}
