package archive

import (
	"strconv"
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

func TestMapsHalveTheRoom(t *testing.T) {
	b := Budget{Limit: 1000, MapLimit: 800, Reserve: 200}
	if room, limit := b.Room(), b.limitFor(400); room != 400 || limit != 1000 {
		t.Errorf("the room is %d, and 400 bytes need the limit %d", room, limit)
	}
}

func TestWhoseShortageIsForecast(t *testing.T) {
	type load struct{ rate, memory int64 }
	// A delivery in each second takes about 2 MB in a day, and the room is 100 MB.
	for rule, tt := range map[string]struct {
		loads []load
		want  []bool
	}{
		"an idle workflow takes room, and gets no advice": {[]load{{0, 60 << 20}, {30, 0}}, []bool{false, true}},
		"a workflow that shrinks gets no advice":          {[]load{{10, 110 << 20}}, []bool{false}},
	} {
		m, b := newMaster(), &Budget{Limit: 100 << 20}
		m.CountEnded("without a promise", 1, 0)
		for i, l := range tt.loads {
			name := strconv.Itoa(i)
			for now := int64(0); now <= hour; now += 10 * second {
				_ = m.promise(name, 24*time.Hour, now)
				m.CountEnded(name, int(10*l.rate), now)
			}
			m.workflows[name].memory, m.workflows[name].ids = l.memory, l.memory/usualIDMemory
			b.Archive += l.memory
		}
		for i, s := range m.Status(hour, b) {
			if (s.Shortage != nil) != tt.want[i] {
				t.Errorf("%s: the workflow %d has the shortage %+v", rule, i, s.Shortage)
			}
		}
	}
}
