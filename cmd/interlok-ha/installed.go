package main

import (
	"context"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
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

// namesClusterWithoutFile reports whether sets only name a cluster that has no installed file. The first cluster's
// service may be passing it that name as a flag. So the first has to be known to use the name in its file, from
// ofService, the result of clusterOfService, or from an instance that runs.
func (a *app) namesClusterWithoutFile(sets []string, ofService string) bool {
	file, others := installedSettings(sets)
	first, isSetUp := setup.FirstCluster(machineRoot)
	namesOnlyCluster := len(sets) > 0 && len(others) == 0
	hasFirstCluster := isSetUp && first != ""
	if !namesOnlyCluster || file != "" || !hasFirstCluster {
		return false
	}

	running, _ := adminclient.FindAll(a.clientRoot(), first, "") // After an error, it is not known to run.
	return ofService == first || len(running) > 0
}

// clusterOfService returns the name with which the first cluster's service starts, or "" if that is not known.
func clusterOfService(ctx context.Context) string {
	if s, _ := serviceSettings(ctx, setup.Service); s != nil {
		return s.Cluster
	}
	return ""
}
