//go:build linux

package compat

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// Each version goes on with a file where the other has left it.
func TestHalfSentFileSurvivesUpgradeAndGoingBack(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
	t.Parallel()

	f := newFleet(t, 1)
	expect := func(id, fault, wantRows, wantEnd string) {
		t.Helper()
		rows, end, _ := strings.Cut(f.runSales("a", "split", id, fault), " ")
		if rows != wantRows || !strings.Contains(end, wantEnd) {
			t.Errorf("%s posts the rows %q and ends with %q, want %q and %q", id, rows, end, wantRows, wantEnd)
		}
	}

	f.restart(old, "a")
	for _, change := range []struct{ direction, next string }{{"up", now}, {"back", old}} {
		direction := change.direction
		expect(direction+"-cut", "crashes", "123", "")
		expect(direction+"-failed", "rejected", "124", "rejected")
		expect(direction+"-given-up", "unreadable", "12", "given up")

		f.restart(change.next, "a")
		expect(direction+"-cut", "works", "34", "<nil>")
		expect(direction+"-failed", "works", "", "rejected")
		expect(direction+"-given-up", "works", "", "given up")

		f.do("a", "messages", "retry", "--state", "failed")
		f.do("a", "messages", "retry", "--state", "given-up")
		expect(direction+"-failed", "works", "3", "<nil>")
		expect(direction+"-given-up", "works", "34", "<nil>")
	}
}
