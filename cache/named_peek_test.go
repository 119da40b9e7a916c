package cache

import "testing"

func TestPeekingAtAMessageDoesNotDelayItsEviction(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, Eternal: true, MaxEntries: 2}} })
	a.promote(1)
	a.put("oldest", "1")
	a.put("newer", "2")
	if e, _ := a.named().PeekMessage("oldest"); string(e.Value) != "1" {
		t.Fatalf("PeekMessage = %q, want 1", e.Value)
	}

	a.put("newest", "3")
	if e, ok := a.named().PeekMessage("oldest"); ok {
		t.Errorf("PeekMessage after the next put = %q, want the oldest message to be evicted", e.Value)
	}
}

func TestPeekingFindsNoMessageWhoseFirstWriteIsNotCommitted(t *testing.T) {
	a := openCache(t)
	a.promote(1)
	a.put("order", "1")

	// The put is marked as uncommitted, with no earlier entry for readers to see.
	a.hideWrite(a.local.tableNamed(DefaultName), "order", nil, a.Pos().N, a.now())

	if e, _ := a.named().PeekMessage("order"); e.Value != nil {
		t.Errorf("PeekMessage = %#v, want nil", e.Value)
	}
}
