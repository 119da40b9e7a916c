package stuck

import (
	"reflect"
	"testing"
)

func TestFindingIsWordedAgainOnlyAfterAChange(t *testing.T) {
	var cache FindingCache
	report := Report{}
	for _, key := range []string{"o-17", "o-18"} {
		report.Add(Trouble{Case: outOfAttempts, Key: key, Workflow: "orders"})
		if got, want := cache.Findings(report, first), report.Findings(first); !reflect.DeepEqual(got, want) {
			t.Errorf("findings with %s = %+v, want %+v", key, got, want)
		}
	}

	cached := testing.AllocsPerRun(10, func() { cache.Findings(report, first) })
	worded := testing.AllocsPerRun(10, func() { report.Findings(first) })
	if cached > worded/2 {
		t.Errorf("an unchanged report takes %v allocations, want at most half of %v", cached, worded)
	}
}
