package failover

import (
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// aimAtInstalled returns the default of Config.Aim. Programs of release 0.11.0 do not set that field, and without its
// name a forced promotion that a second cluster advises would move the service of the machine's first cluster.
// The installed settings are read only when an event advises that command, and only once.
func aimAtInstalled(cluster string) func(detail string) string {
	target := sync.OnceValue(func() shell.Target { return shell.Installed(cluster) })

	return func(detail string) string {
		needsName := shell.Target{Cluster: cluster}.AimForce(detail) != detail
		if !needsName {
			return detail
		}
		return target().AimForce(detail)
	}
}
