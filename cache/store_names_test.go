package cache

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

func TestNameIndexForgetsARemovedEntry(t *testing.T) {
	s := newSlots()
	ofAnn := newEntry(delivery.RequestID("ann", "kh5"), 0)
	for _, e := range []*entry{ofAnn, newEntry(delivery.RequestID("bob", "kh5"), 0), newEntry("kh5", 0)} {
		s.add(e)
	}

	s.remove(ofAnn)
	if got := s.names.items.Len(); got != 1 {
		t.Errorf("the index has %d items, want only that of bob", got)
	}
}
