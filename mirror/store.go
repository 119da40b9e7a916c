package mirror

import "github.com/interlok-ha/interlok-ha/internal/message/delivery"

// Deliveries returns the store through which package profiler and the instance reach the messages.
// Programs have no use for it.
func (m *Mirror) Deliveries() delivery.Store {
	m.isWired.Store(true)
	return deliveryStore{m}
}

// deliveryStore implements [delivery.Store] for the profiler.
type deliveryStore struct{ mirror *Mirror }
