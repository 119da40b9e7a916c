package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/internal/report"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// A parcel is something that a step publishes under an id of its own, although the step belongs to its caller's
// message. That message lists the id. If the step is fenced, the id also gets a record, by which a successor finds it.
// The cache does not list that record as in flight, because a program treats each entry in flight as the input of a
// workflow.

// maxParcels limits Message.Parcels. The oldest are dropped first.
const maxParcels = 256

const (
	parcelRefused = "its fence was refused"
	parcelLeft    = "the message to which it belongs has ended before it"
)

// addParcel records that the step with the given index publishes a parcel. The step then counts as repeated only if
// its producer has begun that parcel before. If the message lists no parcel yet, earlier calls may have published any.
func (f *flight) addParcel(i int, id string) {
	s := &f.steps[i]
	if len(f.Parcels) > 0 && len(s.parcels) == 0 {
		s.repeats = s.Publish() && (f.diverged || f.Redone)
	}
	s.repeats = s.repeats || (s.Publish() && slices.Contains(f.producers[id], s.Name))
	s.parcels = append(s.parcels, id)

	names := with(f.producers[id], s.Name)
	if len(f.Parcels) >= maxParcels && !slices.Contains(f.Parcels, id) {
		delete(f.producers, f.Parcels[0])
	}
	f.Parcels = withLimit(f.Parcels, id, maxParcels)
	if f.producers == nil {
		f.producers = map[string][]string{}
	}
	f.producers[id] = names
}

// saveOldestParcel returns a function that puts the oldest parcel of a full list back, if there is room. Otherwise a
// refused group could displace all parcels that were sent, and a successor would not know that more may follow.
func (f *flight) saveOldestParcel() (relist func()) {
	if len(f.Parcels) < maxParcels {
		return func() {}
	}

	id := f.Parcels[0]
	producers := f.producers[id]
	return func() {
		if f.State != Done && len(f.Parcels) < maxParcels && !slices.Contains(f.Parcels, id) {
			f.Parcels = slices.Concat([]string{id}, f.Parcels)
			f.producers[id] = producers
		}
	}
}

// inheritParcels attributes the parcels of earlier attempts to all producers of those attempts, because a record does
// not say which producer has published which parcel.
func (f *flight) inheritParcels() {
	if len(f.Parcels) == 0 {
		return
	}

	var names []string
	for i := range f.steps {
		names = with(names, f.steps[i].Name)
	}

	f.producers = make(map[string][]string, len(f.Parcels))
	for _, id := range f.Parcels {
		f.producers[id] = names
	}
}

// beginParcels begins the parcels that the context of a fence names, and returns the functions that undo this.
func (m *Mirror) beginParcels(ctx context.Context, f *flight, e *profiler.Event) (undos []func()) {
	for _, id := range append([]string{delivery.Parcel(ctx)}, delivery.MoreParcels(ctx)...) {
		if undo := m.beginParcel(f, e, id); undo != nil {
			undos = append(undos, undo)
		}
	}
	return undos
}

// beginParcel adds a parcel to the fenced step of an event, and writes its record. It returns a function that undoes
// both, or nil if there is nothing to do. The caller of either function holds m.mu, and writes f afterwards.
func (m *Mirror) beginParcel(f *flight, e *profiler.Event, id string) (undo func()) {
	i := f.find(e)
	isValid := id != "" && len(id) <= MaxName
	if !isValid || i < 0 || slices.Contains(f.steps[i].parcels, id) {
		return nil
	}

	listed := slices.Contains(f.Parcels, id)
	repeats := f.steps[i].repeats
	producers := f.producers[id]
	relist := f.saveOldestParcel()
	f.addParcel(i, id)

	old, known := m.Get(id)
	isUsersEntry := !known && m.named.HasMessage(id)
	ours := !isUsersEntry && !m.isOwnMessage(id, &old)
	parcel := old
	if ours {
		parcel.ID = id
		parcel.PartOf = f.ID
		parcel.State = InFlight
		parcel.Error = ""
		parcel.Step = f.steps[i].Name
		parcel.Instance = m.cfg.Instance
		parcel.Started = e.Time().UnixMilli()
		parcel.Attempts++
		parcel.Steps = []Step{{parcel.Step, profiler.Producer, profiler.Started, 1, parcel.Attempts}}
		m.writeParcel(&parcel)
	}

	return func() {
		f.producers[id] = producers
		if !listed {
			f.Parcels = without(f.Parcels, id)
			delete(f.producers, id)
			relist()
		}

		if i := f.find(e); i >= 0 {
			f.steps[i].parcels = without(f.steps[i].parcels, id)
			f.steps[i].repeats = repeats
		}

		if _, open := m.openParcel(f.ID, id); !ours || !open {
			return
		}
		if !known {
			old = parcel
			old.State = Failed
			old.Error = parcelRefused
			old.Steps = nil
		}
		m.writeParcel(&old)
	}
}

// isOwnMessage reports whether an id, whose record is stored, names a message that the start of a parcel must not
// replace.
func (m *Mirror) isOwnMessage(id string, stored *Message) bool {
	hadWorkflow := stored.Workflow != "" && stored.PartOf == ""
	hasOtherOwner := stored.Flow() || stored.Delivered()
	if hadWorkflow || stored.State == Done || hasOtherOwner {
		return true
	}
	return m.Left(id) || m.book.flights[id] != nil || m.ledger.Holds(id)
}

// refuseParcels calls the functions from beginParcels if the fence has failed with err.
func (m *Mirror) refuseParcels(f *flight, err error, undos []func()) {
	if err == nil {
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	for _, undo := range slices.Backward(undos) {
		undo()
	}
	_, _ = m.write(f) // errors are counted in m.stats
}

// openParcel returns the record of an id, and whether it is that of a parcel of the given message that has not ended.
func (m *Mirror) openParcel(of, id string) (Message, bool) {
	parcel, _ := m.Get(id)
	return parcel, parcel.PartOf == of && parcel.State == InFlight && m.book.flights[id] == nil
}

// missesParcel reports whether e may only end a parcel, but its id does not name one. See [report.OnlyParcel].
func (b *book) missesParcel(e *profiler.Event) bool {
	if e.Step.Instance() != report.OnlyParcel {
		return false
	}
	stored, _ := b.load(e.ID)
	return stored.PartOf == "" || b.flights[e.ID] != nil
}

// endParcels ends the open ones among the parcels of a message. They are done if failure is empty. The caller holds
// m.mu.
func (m *Mirror) endParcels(of string, ids []string, failure string) {
	for _, id := range ids {
		parcel, open := m.openParcel(of, id)
		if !open {
			continue
		}

		parcel.State = Failed
		parcel.Error = failure
		if failure == "" {
			parcel.State = Done
			parcel.Steps = nil
			// without a workflow, Once would refuse the id in the workflow that receives it
			parcel.Workflow = parcel.Step
		}
		m.writeParcel(&parcel)
	}
}

// parcelEnd is a change to the records of parcels, which waits for the next write of their message.
type parcelEnd struct {
	ids     []string
	failure string
}

// endParcels queues the end of parcels. They are done if failure is empty.
func (f *flight) endParcels(ids []string, failure string) {
	if len(ids) > 0 {
		f.parcelEnds = append(f.parcelEnds, parcelEnd{ids, failure})
	}
}

// settleParcels ends the parcels of a message that ends. If the message is done, the parcels that an earlier master has
// left in doubt are done too. Those that are still being published are not.
func (f *flight) settleParcels(done bool) {
	if !done {
		f.endParcels(f.Parcels, parcelLeft)
		return
	}

	for _, s := range f.steps {
		if s.Phase == profiler.Started && s.flight == f.number {
			f.endParcels(s.parcels, parcelLeft)
		}
	}

	f.endParcels(f.Parcels, "")
	f.Parcels = nil
}

// settleDelivered ends the parcels that another hook has begun for msg, if the delivery r has ended it. Those that
// another workflow has left in doubt fail at once, because r cannot know their outcome. The caller holds m.mu.
func (m *Mirror) settleDelivered(r *ledger.Record, msg *Message) {
	if len(msg.Parcels) == 0 {
		return
	}

	switch {
	case r.State == ledger.StateDone:
		m.endParcels(r.ID(), msg.Parcels, "")
		msg.Parcels = nil
	case r.State != ledger.StateInFlight, msg.doubtOf != "":
		m.endParcels(r.ID(), msg.Parcels, parcelLeft)
	}
}

// writeParcel stores the record of a parcel. After an error its message still lists the id.
func (m *Mirror) writeParcel(parcel *Message) {
	parcel.Updated = time.Now().UnixMilli()
	if b, err := parcel.AppendBinary(nil); err == nil {
		if at, err := m.named.Write(context.Background(), parcel.ID, b, false); err == nil {
			m.written = at
		}
	}
}

// endedAttempts returns the attempts of a record that the end of a parcel is about to replace. The start of the parcel
// has counted its attempt already.
func (m *Message) endedAttempts() uint32 {
	if m.PartOf != "" {
		return max(m.Attempts, 1) - 1
	}
	return m.Attempts
}
