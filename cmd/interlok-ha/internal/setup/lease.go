package setup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/pauses"
)

var (
	// plainLease is the lease that init writes unless a flag sets another. Scripts rely on it.
	plainLease = pauses.Lease{Delay: 200 * time.Millisecond, Retries: 5, HasQuorum: true}
	// advisedLease outlasts the snapshot of a virtual machine. The manual passes it to init.
	advisedLease = pauses.Lease{Delay: 200 * time.Millisecond, Retries: 15, HasQuorum: true}
)

// LeaseNote says how long a pause of the machine must be to restart the service, and how to change that. It returns ""
// if the user has chosen a lease.
func (w *InitFlags) LeaseNote() string {
	if slices.ContainsFunc(w.Sets, isAboutLease) {
		return ""
	}

	delay := fmt.Sprintf("%s=%v", keyDelay, advisedLease.Delay)
	retries := fmt.Sprintf("%s=%d", keyRetries, advisedLease.Retries)
	takeover := advisedLease.Delay * time.Duration(advisedLease.Retries)

	return fmt.Sprintf("with this lease, a pause of %.1f s can restart the service, for example during a snapshot of "+
		"the machine; to outlast %.0f s, with a takeover of %.0f s, write %s and %s in %s on each machine and restart "+
		"its instance; for a new cluster, pass --set %[4]s --set %[5]s to init",
		plainLease.Outlasts().Seconds(), advisedLease.Outlasts().Seconds(), takeover.Seconds(),
		delay, retries, SettingsFile)
}

func isAboutLease(setting string) bool {
	key, _, _ := strings.Cut(setting, "=")
	return slices.Contains([]string{keyDelay, keyRetries}, strings.TrimSpace(key))
}
