package finding

import (
	"regexp"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// Release 0.10.0 has fixed that an instance sends the command of a remedy as one text. Only this file takes it apart.

// connecting matches the beginning of each advised command that connects to an instance, and the flag of [InCluster].
var connecting = regexp.MustCompile(`^(interlok-ha (?:(?:cache|fence|maintenance|members|messages) [a-z-]+|` +
	`acknowledge|backup|drain|forget|history|promote|resume|status|switchover))(?: --cluster \S+)?`)

// Aim sets the flags that choose an instance in the commands of these findings. flagsFor returns them for the place of
// a command, each after a space. They replace the flag of [InCluster].
func Aim(all []admin.Finding, flagsFor func(on string) string) {
	for i := range all {
		remedies := all[i].Remedies.Items()
		for j, r := range remedies {
			if match := connecting.FindStringSubmatch(r.Command); match != nil {
				remedies[j].Command = match[1] + flagsFor(r.On) + r.Command[len(match[0]):]
			}
		}
		all[i].Remedies = admin.ListOf(remedies)
	}
}

// InCluster names the cluster in the commands of these findings, because a machine may run several. It does nothing if
// the name is empty.
func InCluster(all []admin.Finding, cluster string) {
	if shell.Quote(cluster) == cluster {
		Aim(all, func(string) string { return " --cluster " + cluster })
	}
}
