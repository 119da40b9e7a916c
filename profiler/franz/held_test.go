package franz

import (
	"testing"
	"time"
)

func TestEachLongTransactionIsLoggedOnce(t *testing.T) {
	var h hold
	now := time.Now()
	for i, c := range []struct {
		stable, end int64
		want        bool
	}{
		{0, 0, false}, {0, 0, false}, {0, 0, false}, // the partition is quiet
		{0, 1, false}, {0, 2, false}, {0, 3, true}, {0, 3, false},
		{4, 9, false}, {5, 9, false}, {6, 9, false}, // short transactions overlap
		{6, 9, false}, {6, 9, true},
	} {
		if now = now.Add(holdTime / 2); h.observe(c.stable, c.end, now) != c.want {
			t.Errorf("check %d: want %v", i, c.want)
		}
	}
}
