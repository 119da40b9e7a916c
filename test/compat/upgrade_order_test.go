//go:build linux

package compat

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// One version cancels and retries two runs that have one order key and a child run each. Under the other version, the
// runs must execute in the order in which they were started.
func TestOrderOfRunsSurvivesUpgradeAndGoingBack(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
	t.Parallel()

	for _, programs := range [][2]string{{old, now}, {now, old}} {
		f := newFleet(t, 1)
		f.restart(programs[0], "a")

		var want []string
		for _, id := range []string{"9", "8"} {
			child := "board/" + id + "/(board)#1"
			f.do("a", "messages", "start", "board", id, "--order-key", "page")
			f.runSales("a", "start-child", child)
			f.do("a", "messages", "cancel", id)
			f.do("a", "messages", "retry", id)
			want = append(want, id, child)
		}

		f.restart(programs[1], "a")
		got := strings.Fields(f.runSales("a", "complete-boards", strconv.Itoa(len(want))))
		if !slices.Equal(got, want) {
			t.Errorf("the instance has passed on the runs %q, want %q", got, want)
		}
	}
}
