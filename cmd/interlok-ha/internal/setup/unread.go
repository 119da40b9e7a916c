package setup

import (
	"path/filepath"
	"slices"

	"github.com/interlok-ha/interlok-ha/config"
)

// UnreadSettings is for an instance that was started without a file of settings. It returns the existing files that the
// user may have expected it to read: those of this machine's clusters, and those that Interlok would find from the
// current folder. If s, the settings in effect, name a cluster, the files of other clusters are left out. root is "/",
// except in tests.
func UnreadSettings(root string, s *config.Settings) (unread []string) {
	dir := filepath.Join(root, SystemDir)
	ofLaterClusters, _ := filepath.Glob(filepath.Join(dir, "*", SettingsFile)) // fails only for a wrong pattern
	files := slices.Concat(
		[]string{filepath.Join(dir, SettingsFile)},
		ofLaterClusters,
		[]string{SettingsFile, filepath.Join("config", SettingsFile)},
	)
	namesCluster := s.Shown("failover.cluster").Origin != "default"

	for _, name := range files {
		file, err := filepath.Abs(name)
		if err != nil || !exists(file) || IsUnused(file) {
			continue
		}
		if namesCluster && clusterIn(file) != s.Cluster {
			continue
		}
		if !slices.Contains(unread, file) { // the current folder may be one of the others
			unread = append(unread, file)
		}
	}
	return unread
}
