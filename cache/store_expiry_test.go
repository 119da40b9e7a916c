package cache

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// A value with an earlier time can replace an entry, so the wheel can have a slot in two of its lists.
func TestEntryThatWasScheduledTwiceIsReportedAsExpiredOnce(t *testing.T) {
	x := newTable(Spec{TimeToLive: time.Second})
	e := x.set(nil, "k", nil, 1, time.Hour.Milliseconds(), asFinished)
	x.set(e, "k", nil, 2, 0, asFinished)

	reports := 0
	for _, now := range []int64{2000, wheelSize * wheelTick} {
		x.sweepExpired(now, func(*entry) { reports++ })
		if reports != 1 {
			t.Errorf("after %d ms the expiry was reported %d times, want once", now, reports)
		}
	}
}

// An entry that lives for a second is written with the times 4 s, 0 and 8 s. The earlier time schedules a second check
// of its expiry. A sweep at 6 s passes both checks, and must schedule only one anew.
func TestWheelDropsACheckThatAnotherOneHasReplaced(t *testing.T) {
	x := newTable(Spec{TimeToLive: time.Second})
	for _, writtenAt := range []int64{4000, 0, 8000} {
		x.set(x.peek("k"), "k", nil, 1, writtenAt, asFinished)
	}

	x.sweepExpired(6000, x.remove)
	if got := len(slices.Concat(x.expiryWheel.slotsByTick[:]...)); got != 1 {
		t.Errorf("the wheel has %d checks for one entry, want 1", got)
	}
}

// The master replicates one read of an entry in each period. A period is an eighth of TimeToIdle, here one second.
func TestReadPeriodAdvancesOnlyWithIdleExpiry(t *testing.T) {
	for _, tt := range []struct {
		spec Spec
		want uint8
	}{
		{Spec{TimeToIdle: 8 * time.Second}, 3},
		{Spec{TimeToIdle: 8 * time.Second, Eternal: true}, 0},
		{Spec{TimeToLive: 8 * time.Second}, 0},
	} {
		t.Run(fmt.Sprintf("idle=%v,eternal=%v", tt.spec.TimeToIdle, tt.spec.Eternal), func(t *testing.T) {
			if got := newTable(tt.spec).readPeriod(3000); got != tt.want {
				t.Errorf("period after 3 s with %+v = %d, want %d", tt.spec, got, tt.want)
			}
		})
	}
}
