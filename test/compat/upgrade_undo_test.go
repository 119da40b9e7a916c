//go:build linux

package compat

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// Each version runs the undo that the other has left owed, and repeats no part, effect or earlier undo.
func TestOwedUndoSurvivesUpgradeAndGoingBack(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
	t.Parallel()

	f := newFleet(t, 2)
	expect := func(id, fault, want string) {
		t.Helper()
		if got := f.runSales(f.master(), "trip", id, fault); got != want {
			t.Errorf("the trip %s prints %q, want %q", id, got, want)
		}
	}

	const everything = "book-a book-b hotel release-a release-b "
	f.restart(old, "a", "b", "c")
	for _, change := range []struct{ direction, next string }{{"up", now}, {"back", old}} {
		direction := change.direction
		expect(direction+"-cut", "crashes", everything)
		expect(direction+"-failed", "fails", everything+"open")
		expect(direction+"-undone", "works", everything+"refused")

		// Each master on the way tries one of the undos again.
		f.rollOut(change.next, func() { expect(direction+"-failed", "fails", "release-b open") })

		expect(direction+"-cut", "works", "release-b refused")
		expect(direction+"-failed", "works", "release-b refused")
		expect(direction+"-undone", "works", "refused")
		f.verify(f.master())
	}
}
