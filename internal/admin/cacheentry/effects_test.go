package cacheentry

import (
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestAnEntryListsFourIDsOfEffectsWithOneName(t *testing.T) {
	effects := []record.Effect{{Name: "charge", ID: "card", State: record.EffectCompleted}}
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		effects = append(effects, record.Effect{Name: "send", ID: id, State: record.EffectCompleted})
	}
	effects = append(effects, record.Effect{Name: "send", ID: "f", State: record.EffectBegun})

	var e admin.CacheEntry
	addEffectIDs(&e, effects)

	if want := map[string][]string{"send": {"a", "b", "c", "d"}}; !reflect.DeepEqual(e.PublishedIDs, want) {
		t.Errorf("published ids = %v, want %v", e.PublishedIDs, want)
	}
	if want := map[string][]string{"send": {"f"}}; !reflect.DeepEqual(e.DoubtIDs, want) {
		t.Errorf("ids in doubt = %v, want %v", e.DoubtIDs, want)
	}
}
