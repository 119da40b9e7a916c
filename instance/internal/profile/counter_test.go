package profile

import (
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

func TestRunThatIsCountedAddsOnlyItsTime(t *testing.T) {
	var c counter
	name := meter.OfWorkflow("orders")
	c.Count(meter.Run{Name: name, ID: "o-1", HasFailed: true})
	c.Count(meter.Run{Name: name, ID: "o-1", Took: time.Minute, IsCounted: true})

	want := totals{runs: 1, failures: 1, time: float64(time.Minute), max: time.Minute, slowestID: "o-1"}
	if got := c.rows.of(name).recent.totals; got != want {
		t.Errorf("the row has %+v, want %+v", got, want)
	}
}

// Prometheus interpolates within a bucket, so its percentiles are no better than the bounds around a duration.
func TestSlowStepLandsInANarrowBucket(t *testing.T) {
	for _, took := range []time.Duration{2 * time.Millisecond, 11 * time.Second, 65 * time.Second, 23 * time.Hour} {
		var c counter
		name := meter.OfStep("orders", "ship", "service")
		c.Count(meter.Run{Name: name, Took: took})

		i := slices.Index(c.rows.of(name).buckets[:], 1)
		lower, upper := meter.Buckets[i-1], meter.Buckets[i]
		if took <= lower || took > upper || upper > lower*5/2 {
			t.Errorf("%v counts between %v and %v, want bounds around it within a factor of 2.5", took, lower, upper)
		}
	}
}
