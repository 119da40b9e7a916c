//go:build linux

package compat

import (
	"slices"
	"testing"
)

// shippedMemory has the limits that the cache gets by default in the pod of packaging/kubernetes, and in one of twice
// that size.
var shippedMemory = []string{"failover.cache.max.bytes=128M", "failover.cache.max.bytes=256M"}

// with returns the build with a further flag for the program.
func (b randomBuild) with(flag string) randomBuild {
	return randomBuild{append(slices.Clip(b.command), flag), b.binary}
}

// compareRuns plays runs of workflows. The release's library also runs under the later instance.
func (c *contest) compareRuns(t *testing.T, seed int) {
	was, is := c.was.with("-runs"), c.is.with("-runs")
	upgraded := randomBuild{was.command, is.binary}

	seed -= seed % 2 // With an even seed the program is a command, as flow.Run requires.
	old, now, mixed := playSeed(t, seed, nil, was, is, was, upgraded)
	if !t.Failed() {
		c.expectEqual(t, old, now, "in runs", "-seeds 0 -instances 1")
		c.expectEqual(t, now, mixed, "in runs with the release's library", "-seeds 0 -instances 1")
	}
}

// compareOutages compares what filters select after many failures. The release also reads the errors that the later
// version has stored.
func (c *contest) compareOutages(t *testing.T, seed int) {
	was, is := c.was.with("-outage"), c.is.with("-outage")
	limit := shippedMemory[seed%len(shippedMemory)]

	old, now, mixed := playSeed(t, seed, []string{limit}, was, is, is, was)
	if !t.Failed() {
		c.expectEqual(t, old, now, "after an outage", "-seeds 0 -instances 1")
		c.expectEqual(t, old, mixed, "after an outage and going back", "-seeds 0 -instances 1")
	}
}
