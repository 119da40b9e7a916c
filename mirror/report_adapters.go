package mirror

import (
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// sources contains what adapters have declared about the messages that are being processed. A profiler.Event has no
// field for that.
type sources struct {
	mu       sync.Mutex // guards the fields below
	byFlight map[flightKey]delivery.Source
	// parcels contains, for each attempt, the ids that producers without a fence have declared for what they publish.
	// The inner key is the step's profiler.Event.Order.
	parcels map[flightKey]map[uint32]string
}

// flightKey identifies one attempt: the message's id, and its profiler.Event.Flight.
type flightKey struct {
	id     string
	number uint32
}

func (s *sources) get(id string, number uint32) delivery.Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byFlight[flightKey{id, number}]
}

// set stores a source, or removes it if it is the zero value.
func (s *sources) set(id string, number uint32, source delivery.Source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if source == (delivery.Source{}) {
		delete(s.byFlight, flightKey{id, number})
		delete(s.parcels, flightKey{id, number})
		return
	}

	if s.byFlight == nil {
		s.byFlight = map[flightKey]delivery.Source{}
	}
	s.byFlight[flightKey{id, number}] = source
}

// takeParcel returns the id that an event's step has declared for what it publishes, and forgets it. It returns "" if
// the step has declared none.
func (s *sources) takeParcel(e *profiler.Event) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	parcels := s.parcels[flightKey{e.ID, e.Flight}]
	defer delete(parcels, e.Order)
	return parcels[e.Order]
}

// Completed reports whether the workflow has completed the message with this id and stamp.
func (s deliveryStore) Completed(workflow, id, stamp string) bool {
	msg := s.mirror.completionRecord(workflow, id)
	return !delivery.Differ(stamp, msg.Stamp) && msg.completedBy(workflow)
}

// Declare stores what an adapter knows about the source of a message, for one attempt.
func (s deliveryStore) Declare(id string, flight uint32, source delivery.Source) {
	s.mirror.tracker.sources.set(id, flight, source)
}

// DeclareParcel records that a step publishes under the id parcel, and not under the id of its message. flight and
// order identify the step, as in a profiler.Event.
func (s deliveryStore) DeclareParcel(id string, flight, order uint32, parcel string) {
	all := &s.mirror.tracker.sources
	key := flightKey{id, flight}

	all.mu.Lock()
	defer all.mu.Unlock()
	if all.parcels == nil {
		all.parcels = map[flightKey]map[uint32]string{}
	}
	if all.parcels[key] == nil {
		all.parcels[key] = map[uint32]string{}
	}
	all.parcels[key][order] = truncateName(parcel)
}

// Complete marks a message as done at the named step. It does nothing if a workflow is processing the message, or if
// the ledger or package flow owns it.
func (s deliveryStore) Complete(id, step string) {
	m := s.mirror
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tracker.flights[id] != nil || len(id) > MaxName {
		return
	}

	old, _ := m.Get(id)
	if old.Flow() || old.Delivered() || m.ledger.Holds(id) {
		return
	}

	f := &flight{hasEnded: true, Message: Message{
		ID:       id,
		Workflow: old.Workflow,
		Step:     truncateName(step),
		State:    Done,
		Attempts: old.endedAttempts() + 1,
		Started:  now.UnixMilli(),
		Updated:  now.UnixMilli(),
		DoneBy:   old.doneBy(),
	}}
	f.copySourceAndRepeats(&old)
	m.tracker.flights[id] = f
	_, _ = m.write(f) // errors are counted in m.stats
}
