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
	e := x.set(nil, "k", nil, 1, time.Hour.Milliseconds(), false)
	x.set(e, "k", nil, 2, 0, false)

	reports := 0
	for _, now := range []int64{2000, wheelSize * wheelTick} {
		x.sweepExpired(now, func(*entry) { reports++ })
		if reports != 1 {
			t.Errorf("after %d ms the expiry was reported %d times, want once", now, reports)
		}
	}
}

func TestWheelDropsACheckThatAnotherOneHasReplaced(t *testing.T) {
	x := newTable(Spec{TimeToLive: time.Second})
	for _, writtenAt := range []int64{4000, 0, 8000} {
		x.set(x.peek("k"), "k", nil, 1, writtenAt, false)
	}

	x.sweepExpired(6000, x.remove)
	if got := len(slices.Concat(x.expiryWheel.slotsByTick[:]...)); got != 1 {
		t.Errorf("the wheel has %d checks for one entry, want 1", got)
	}
}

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
