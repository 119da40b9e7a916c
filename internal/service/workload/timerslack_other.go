//go:build !linux

package workload

// RaiseTimerSlack does nothing, because only Linux has a timer slack.
func RaiseTimerSlack(_, _ []string) {}
