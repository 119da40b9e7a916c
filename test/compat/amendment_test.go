//go:build linux

package compat

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// A release stores an amendment as a slave, and reads it from the file of today's master.
func TestAmendmentReachesARelease(t *testing.T) { withReleases(t, amendBesideRelease) }

func amendBesideRelease(t *testing.T, release string) {
	old := programOf(t, release)
	f := newFleet(t, 2)
	f.start(lab.Binary(), "a")
	f.start(old, "b")
	f.awaitSync()
	if f.master() != "a" {
		f.do("b", "switchover", "--to", "a")
		f.awaitSync()
	}

	deliver(t, f.Socket("a"), "orders", "overruled", "cancels")
	before := f.entries("a")
	f.do("a", "acknowledge")
	amended := f.entries("a")
	if slices.Equal(amended, before) {
		t.Fatalf("the entries are still %q, want the order amended", before)
	}

	f.verify("a")
	f.expectEntries(amended)
	f.restart(old, "a")
	f.expectEntries(amended)
}
