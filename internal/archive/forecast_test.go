package archive

import (
	"testing"
	"time"
)

func TestForecastSeesASmallWorkflowBesideAGrownOne(t *testing.T) {
	m, b := newMaster(), &Budget{Limit: 100 << 20, Archive: 90 << 20}
	for now := int64(0); now <= hour; now += 10 * second {
		_, _ = m.promise("grown", 24*time.Hour, now), m.promise("new", 24*time.Hour, now)
		m.CountEnded("grown", 490, now)
		m.CountEnded("new", 100, now)
	}
	grown := m.workflows["grown"]
	grown.memory, grown.ids = b.Archive, b.Archive/usualIDMemory
	// The new workflow needs 18 MB, which eviction takes from the other.
	if all := m.Status(hour, b); all[0].Shortage == nil || all[1].Shortage != nil {
		t.Errorf("the status is %+v", all)
	}
}

func TestAdvisedLimitAllowsForRecordsThatGrowWithIt(t *testing.T) {
	const need = 1 << 30
	b := Budget{Limit: 100 << 20, Records: 50 << 20} // large responses take half of any limit
	b.Limit = b.limitFor(need)
	if b.Records = b.Limit / 2; b.Room() < need {
		t.Errorf("the advice leaves %d of %d bytes", b.Room(), need)
	}
}

func TestSmallerWitnessLeavesTheReserve(t *testing.T) {
	b := Budget{Limit: 700, MapLimit: 700, Reserve: 100, Maps: 700, Others: 700, Archive: 50, Records: 50}
	if b.Room() != 50 {
		t.Errorf("beside full maps the archive has %d bytes", b.Room())
	}
}
