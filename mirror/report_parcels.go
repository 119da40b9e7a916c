package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/report"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// A parcel is something that a step publishes under an id of its own, although the step belongs to its caller's
// message. That message lists the id. If the step is fenced, the id also gets a record, by which a successor finds it.
// The cache does not list that record as in flight, because a program treats each entry in flight as the input of a
// workflow.

// maxParcels limits Message.Parcels. The oldest are dropped first.
const maxParcels = 256

// These are the error texts in the record of a parcel that has failed without an error of its own.
const (
	parcelRefused   = "its fence was refused"
	parcelAbandoned = "the message to which it belongs has ended before it"
)

// addParcel records that the step with the index i publishes something under an id of its own, a parcel. A producer may
// send many different parcels, so the step counts as repeated only if its producer has begun this one before. The
// exception is a message that lists no parcel yet, because it is then unknown what earlier calls have published.
func (f *flight) addParcel(i int, id string) {
	s := &f.steps[i]
	if len(f.Parcels) > 0 && len(s.parcels) == 0 {
		s.repeats = s.Publish() && (f.diverged || f.Redone)
	}
	s.repeats = s.repeats || (s.Publish() && slices.Contains(f.parcelProducers[id], s.Name))
	s.parcels = append(s.parcels, id)

	names := withName(f.parcelProducers[id], s.Name)
	if len(f.Parcels) >= maxParcels && !slices.Contains(f.Parcels, id) {
		delete(f.parcelProducers, f.Parcels[0])
	}
	f.Parcels = withNameLimited(f.Parcels, id, maxParcels)
	if f.parcelProducers == nil {
		f.parcelProducers = map[string][]string{}
	}
	f.parcelProducers[id] = names
}

// saveOldestParcel is called before an id is added to Message.Parcels, which drops its oldest id when it is full. The
// returned function puts that id back if there is room, and is for a step whose fence is refused. Otherwise the ids of
// a refused step could displace all ids that were really sent, and a successor would not know that more may follow.
func (f *flight) saveOldestParcel() (relist func()) {
	if len(f.Parcels) < maxParcels {
		return func() {}
	}

	id := f.Parcels[0]
	producers := f.parcelProducers[id]
	return func() {
		if f.State != Done && len(f.Parcels) < maxParcels && !slices.Contains(f.Parcels, id) {
			f.Parcels = slices.Concat([]string{id}, f.Parcels)
			f.parcelProducers[id] = producers
		}
	}
}

// inheritParcels fills f.parcelProducers for a message that was read from the cache. The stored message lists the ids
// under which its steps have published, but not which producer has published which. So each id is attributed to all
// producers of earlier attempts.
func (f *flight) inheritParcels() {
	if len(f.Parcels) == 0 {
		return
	}

	var names []string
	for i := range f.steps {
		names = withName(names, f.steps[i].Name)
	}

	f.parcelProducers = make(map[string][]string, len(f.Parcels))
	for _, id := range f.Parcels {
		f.parcelProducers[id] = names
	}
}

// beginParcels calls beginParcel for each id under which a fenced step is about to publish, as ctx names them. It
// returns the functions that undo this.
func (m *Mirror) beginParcels(ctx context.Context, f *flight, e *profiler.Event) (undos []func()) {
	for _, id := range append([]string{delivery.Parcel(ctx)}, delivery.MoreParcels(ctx)...) {
		if undo := m.beginParcel(f, e, id); undo != nil {
			undos = append(undos, undo)
		}
	}
	return undos
}

// beginParcel adds a parcel, which is a publish under an id of its own, to the fenced step of an event. It also writes
// a record for that id. It returns a function that undoes both, or nil if there is nothing to do. The caller of either
// function holds m.mu, and writes f afterwards.
func (m *Mirror) beginParcel(f *flight, e *profiler.Event, id string) (undo func()) {
	i := f.stepIndex(e)
	isValid := id != "" && len(id) <= MaxName
	if !isValid || i < 0 || slices.Contains(f.steps[i].parcels, id) {
		return nil
	}

	listed := slices.Contains(f.Parcels, id)
	repeats := f.steps[i].repeats
	producers := f.parcelProducers[id]
	relist := f.saveOldestParcel()
	f.addParcel(i, id)

	// Write the parcel's record, unless the id belongs to another message or to an entry of the program.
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
		f.parcelProducers[id] = producers
		if !listed {
			f.Parcels = withoutName(f.Parcels, id)
			delete(f.parcelProducers, id)
			relist()
		}

		if i := f.stepIndex(e); i >= 0 {
			f.steps[i].parcels = withoutName(f.steps[i].parcels, id)
			f.steps[i].repeats = repeats
		}

		// Restore the earlier record of the id. If there was none, store the parcel as failed.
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

// isOwnMessage reports whether an id belongs to a message in its own right, which a step that publishes under the same
// id must not overwrite. stored is the id's record.
func (m *Mirror) isOwnMessage(id string, stored *Message) bool {
	hadWorkflow := stored.Workflow != "" && stored.PartOf == ""
	hasOtherOwner := stored.Flow() || stored.Delivered()
	if hadWorkflow || stored.State == Done || hasOtherOwner {
		return true
	}
	return m.Left(id) || m.tracker.flights[id] != nil || m.ledger.Holds(id)
}

// refuseParcels undoes beginParcels if the fence has failed with err, because the step will then publish nothing.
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

// openParcel returns the record stored under id. It also reports whether that is a publish which the message with the
// id "of" has begun under an id of its own (a parcel), and which has not ended.
func (m *Mirror) openParcel(of, id string) (Message, bool) {
	parcel, _ := m.Get(id)
	return parcel, parcel.PartOf == of && parcel.State == InFlight && m.tracker.flights[id] == nil
}

// isEndOfUnknownParcel reports whether e has to be ignored. An event marked with [report.OnlyParcel] counts only as the
// end of a parcel, which is a publish under an id of its own. It is ignored if its id is not stored as a parcel, or if
// a workflow is processing that id.
func (b *tracker) isEndOfUnknownParcel(e *profiler.Event) bool {
	if e.Step.Instance() != report.OnlyParcel {
		return false
	}
	stored, _ := b.loadMessage(e.ID)
	return stored.PartOf == "" || b.flights[e.ID] != nil
}

// endParcels marks as done or failed the records of parcels, which are publishes under ids of their own. It changes
// only those that are unfinished, and belong to the message with the id "of". They are done if failure is empty, and
// otherwise fail with that text. The caller holds m.mu.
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
			// A done record without a workflow counts as done for all workflows. Then profiler.Once would refuse this
			// id in the workflow that receives the parcel.
			parcel.Workflow = parcel.Step
		}
		m.writeParcel(&parcel)
	}
}

// parcelEnd is the outcome of publishes with ids of their own. It is stored at the next write of their message.
type parcelEnd struct {
	ids     []string
	failure string // the error text; empty if the publishes are done
}

// endParcels queues the outcome of the publishes with these ids for the next write of f. They are done if failure is
// empty.
func (f *flight) endParcels(ids []string, failure string) {
	if len(ids) > 0 {
		f.parcelEnds = append(f.parcelEnds, parcelEnd{ids, failure})
	}
}

// settleParcels is called when a message ends, and ends its parcels, which are its publishes under ids of their own. If
// the message is not done, all unfinished ones fail. If it is done, only those that are still running fail. The rest
// are done, even if an earlier master has left their outcome unknown.
func (f *flight) settleParcels(done bool) {
	if !done {
		f.endParcels(f.Parcels, parcelAbandoned)
		return
	}

	for _, s := range f.steps {
		if s.Phase == profiler.Started && s.flight == f.number {
			f.endParcels(s.parcels, parcelAbandoned)
		}
	}

	f.endParcels(f.Parcels, "")
	f.Parcels = nil
}

// writeParcel stores the record of a publish that has its own id. It ignores errors, because the message that has
// published it still lists the id.
func (m *Mirror) writeParcel(parcel *Message) {
	parcel.Updated = time.Now().UnixMilli()
	if b, err := parcel.AppendBinary(nil); err == nil {
		if at, err := m.named.Write(context.Background(), parcel.ID, b, false); err == nil {
			m.lastWrite = at
		}
	}
}

// endedAttempts returns how many attempts a message has had before a workflow begins a new one with its id. If the
// record is that of a publish by another message (PartOf is set), the start of that publish was counted as an attempt
// already, and is left out here.
func (m *Message) endedAttempts() uint32 {
	if m.PartOf != "" {
		return max(m.Attempts, 1) - 1
	}
	return m.Attempts
}
