package cache

import "testing"

func TestPeekingAtAMessageDoesNotDelayItsEviction(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, Eternal: true, MaxEntries: 2}} })
	a.promote(1)
	a.put("oldest", "1")
	a.put("newer", "2")
	if value, _ := a.named().PeekMessage("oldest"); string(value) != "1" {
		t.Fatalf("PeekMessage = %q, want 1", value)
	}

	a.put("newest", "3")
	if value, age := a.named().PeekMessage("oldest"); value != nil || age != 0 {
		t.Errorf("PeekMessage after the next put = %q, %v, want the oldest message to be evicted", value, age)
	}
}

func TestPeekingFindsNoMessageWhoseFirstWriteIsNotCommitted(t *testing.T) {
	a := openCache(t)
	a.promote(1)
	a.put("order", "1")

	// The put is marked as uncommitted, with no earlier entry for readers to see.
	a.hideWrite(a.local.tableNamed(DefaultName), "order", nil, a.Pos().N, a.now())

	if value, _ := a.named().PeekMessage("order"); value != nil {
		t.Errorf("PeekMessage = %#v, want nil", value)
	}
}
