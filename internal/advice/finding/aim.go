package finding

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// Aim sets the flags that choose an instance in the commands of these findings. flagsFor returns them for the place of
// a command, each after a space. They replace the flag of [InCluster]. The texts stay, because a status finds its
// alarms by them.
func Aim(all []admin.Finding, flagsFor func(on string) string) {
	for i := range all {
		all[i].Remedies = admin.ListOf(aimedRemedies(all[i], flagsFor))
	}
}

// InCluster names the cluster in the commands and texts of these findings, because a machine may run several. It does
// nothing if the name is empty.
func InCluster(all []admin.Finding, cluster string) {
	if shell.Quote(cluster) != cluster {
		return
	}
	for i := range all {
		SetRemedies(&all[i], aimedRemedies(all[i], func(string) string { return " --cluster " + cluster }))
	}
}

// aimedRemedies returns the remedies of a finding, with other flags in each command that connects to an instance.
func aimedRemedies(f admin.Finding, flagsFor func(on string) string) []admin.Remedy {
	remedies := f.Remedies.Items()
	for i, r := range remedies {
		if r.Subcommand != "" {
			remedies[i].Command = r.Subcommand + flagsFor(r.On) + r.Arguments
		}
	}
	return remedies
}
