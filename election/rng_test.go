package election

import (
	"testing"
	"time"
)

func TestRandomDelayWithoutARangeIsZero(t *testing.T) {
	var random rng
	for _, limit := range []time.Duration{0, -time.Second} {
		t.Run(limit.String(), func(t *testing.T) {
			if got := random.upTo(limit); got != 0 {
				t.Errorf("random delay up to %v = %v, want 0", limit, got)
			}
		})
	}
}
