package systemd

import (
	"math"
	"testing"
	"time"
)

func TestScheduleOwes(t *testing.T) {
	term := time.UnixMicro(1000)
	for name, tt := range map[string]struct {
		schedule
		want bool
	}{
		"it is due in this term":           {schedule{due: []uint64{1001}, next: 1001}, false},
		"it is about to catch up":          {schedule{due: []uint64{900}, next: 900}, true},
		"a delay carries it into the term": {schedule{due: []uint64{900}, next: 1300, maxDelay: 500}, true},
		"systemd remembers the last job": {
			schedule{due: []uint64{900}, next: 1300, maxDelay: 500, lastFired: 100}, true,
		},
		"one of two times is early": {schedule{due: []uint64{2000, 900}, next: 900}, true},
		"its only date has passed":  {schedule{due: []uint64{900}, next: math.MaxUint64, maxDelay: 500}, false},
		"only OnBootSec= is left":   {schedule{due: []uint64{900}}, false},
		"one of two dates is over":  {schedule{due: []uint64{900, 2000}, next: 2100, maxDelay: 500}, false},
		"one of two dates has fired": {
			schedule{due: []uint64{900, 1100}, next: 1200, maxDelay: 500, lastFired: 1002}, false,
		},
	} {
		if got := tt.owes(term); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
