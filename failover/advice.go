package failover

import (
	"sync"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// forcedPromotion is the command that an event advises if it has the field ForceIf.
var forcedPromotion = shell.Interlok("promote --force").Short()

// detailWithAdvice returns the detail of an event, followed by the forced promotion if the event advises one.
func (m *Manager) detailWithAdvice(e election.Event) string {
	if e.ForceIf == "" {
		return e.Detail
	}
	return e.Detail + "; " + e.ForceIf + ": " + m.cfg.Aim(shell.Plain(forcedPromotion))
}

// aimAtInstalled returns the default of Config.Aim. Without its name, a forced promotion that a second cluster advises
// would move the service of the machine's first cluster. The installed settings are read only when an event advises
// that command, and only once.
func aimAtInstalled(cluster string) func(string) string {
	aimed := sync.OnceValue(func() string { return shell.Installed(cluster).Print(forcedPromotion) })
	return func(string) string { return aimed() }
}
