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

// maxRetries is the greatest value of failover.retries.
const maxRetries = 1000

// SetLease adds the two settings for which --lease stands. Heartbeats keep their usual interval.
func (w *InitFlags) SetLease(lease time.Duration) error {
	if i := slices.IndexFunc(w.Sets, isAboutLease); i >= 0 {
		return refuse("keep one of the two", "--lease and --set %q both set the lease", w.Sets[i])
	}

	delay := plainLease.Delay
	shortest := delay * time.Duration(plainLease.Retries)
	longest := delay * maxRetries
	if lease < shortest || lease > longest || lease%delay != 0 {
		return refuse("write --lease 3s, or choose any lease with --set "+keyDelay+" and --set "+keyRetries,
			"--lease %v is not a multiple of %v from %v to %.0fs", lease, delay, shortest, longest.Seconds())
	}

	w.Sets = append(w.Sets, fmt.Sprintf("%s=%v", keyDelay, delay), fmt.Sprintf("%s=%d", keyRetries, lease/delay))
	return nil
}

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
		"its instance; for a new cluster, pass --lease %v to init",
		plainLease.Outlasts().Seconds(), advisedLease.Outlasts().Seconds(), takeover.Seconds(),
		delay, retries, SettingsFile, takeover)
}

func isAboutLease(setting string) bool {
	key, _, _ := strings.Cut(setting, "=")
	return slices.Contains([]string{keyDelay, keyRetries}, strings.TrimSpace(key))
}
