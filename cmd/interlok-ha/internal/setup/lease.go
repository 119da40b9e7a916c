package setup

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// init writes heartbeats at usualDelay, and a lease that outlasts the snapshot of a virtual machine.
const (
	usualDelay   = 200 * time.Millisecond
	usualRetries = 15
)

// minRetries gives the shortest lease of --lease. It also applies if only failover.delay is chosen.
const minRetries = 5

// maxRetries is the greatest value of failover.retries.
const maxRetries = 1000

// SetLease adds the two settings for which --lease stands. Heartbeats keep their usual interval.
func (w *InitFlags) SetLease(lease time.Duration) error {
	if i := slices.IndexFunc(w.Sets, isAboutLease); i >= 0 {
		return refuse("keep one of the two", "--lease and --set %q both set the lease", w.Sets[i])
	}

	delay := usualDelay
	shortest := delay * minRetries
	longest := delay * maxRetries
	if lease < shortest || lease > longest || lease%delay != 0 {
		return refuse("write --lease 3s, or choose any lease with --set "+keyDelay+" and --set "+keyRetries,
			"--lease %v is not a multiple of %v from %v to %.0fs", lease, delay, shortest, longest.Seconds())
	}

	w.Sets = append(w.Sets, fmt.Sprintf("%s=%v", keyDelay, delay), fmt.Sprintf("%s=%d", keyRetries, lease/delay))
	return nil
}

// retries returns the value of failover.retries, unless --set has that setting.
func (w InitFlags) retries() int {
	if w.choosesLease() {
		return minRetries
	}
	return usualRetries
}

func (w InitFlags) choosesLease() bool { return slices.ContainsFunc(w.Sets, isAboutLease) }

func isAboutLease(setting string) bool {
	key, _, _ := strings.Cut(setting, "=")
	return slices.Contains([]string{keyDelay, keyRetries}, strings.TrimSpace(key))
}
