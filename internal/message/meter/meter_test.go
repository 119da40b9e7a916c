package meter

import (
	"slices"
	"testing"
	"time"
)

func TestBucketsAreNarrowFromAMillisecondToADay(t *testing.T) {
	for i := slices.Index(Buckets[:], time.Millisecond) + 1; i < len(Buckets); i++ {
		if lower, upper := Buckets[i-1], Buckets[i]; upper <= lower || upper > lower*5/2 {
			t.Errorf("a bucket reaches from %v to %v, want a factor of at most 2.5", lower, upper)
		}
	}
	if last := Buckets[len(Buckets)-1]; last < 24*time.Hour {
		t.Errorf("the last bound is %v, want a day", last)
	}
}
