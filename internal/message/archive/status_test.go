package archive

import (
	"strings"
	"testing"
)

func TestAdviceEndsWithItsRemedy(t *testing.T) {
	short := &Shortage{MaxBytes: 99 << 20, Machines: "b"}
	for want, s := range map[string]Status{
		"0s: raise failover.cache.max.bytes to 100M on b":     {Shortage: short},
		"again: raise failover.cache.max.bytes on a":          {Loss: Loss{NoMemory, 0, "a"}},
		"again: raise failover.cache.max.bytes to 100M on b":  {Loss: Loss{NoMemory, 0, "a"}, Shortage: short},
		"because each of those takes an entry":                {Loss: Loss{Cause: TooManySegments}},
		"upgrade every machine that can be master":            {Loss: Loss{Cause: EarlierRelease}},
		"too, so raise failover.cache.max.bytes to 100M on b": {Loss: Loss{Cause: EarlierRelease}, Shortage: short},
		"the machine with the newest release":                 {Loss: Loss{Cause: "unknown"}},
	} {
		if got := s.Advice(); !strings.HasSuffix(got, want) {
			t.Errorf("%q does not end with %q", got, want)
		}
	}
}
