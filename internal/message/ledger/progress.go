package ledger

import (
	"maps"
	"slices"
)

// KeysInProgress returns the keys for which [Ledger.Holds] is true, in no order.
func (l *Ledger) KeysInProgress() []string {
	l.store.Lock()
	defer l.store.Unlock()
	return slices.Collect(maps.Keys(l.reservations))
}
