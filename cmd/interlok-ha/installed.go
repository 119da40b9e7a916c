package main

import (
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
)

// machineRoot is the folder below which the settings of this machine are installed. It is a variable for the tests.
var machineRoot = "/"

// installedSettings returns the file with which this machine is set up for the cluster that sets name, or for its first
// cluster if they name none. It returns "" if there is no such file. others has the sets that do not name the cluster.
func installedSettings(sets []string) (file string, others []string) {
	cluster := ""
	others = slices.DeleteFunc(slices.Clone(sets), func(set string) bool {
		name, isCluster := strings.CutPrefix(set, "failover.cluster=")
		if isCluster {
			cluster = name
		}
		return isCluster
	})
	return setup.SettingsOf(machineRoot, cluster), others
}

// namesClusterWithoutFile reports whether sets only name a cluster that has no installed file, while the first cluster
// runs. If that does not run under the name in its file, its service may be passing it the other name as a flag.
func (a *app) namesClusterWithoutFile(sets []string) bool {
	file, others := installedSettings(sets)
	first, isSetUp := setup.FirstCluster(machineRoot)
	namesOnlyCluster := len(sets) > 0 && len(others) == 0
	hasFirstCluster := isSetUp && first != ""
	if !namesOnlyCluster || file != "" || !hasFirstCluster {
		return false
	}

	running, _ := admin.FindAll(a.clientRoot(), first, "") // After an error, it is not known to run.
	return len(running) > 0
}
