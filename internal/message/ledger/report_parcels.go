package ledger

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A parcel is something that a producer publishes under an id of its own. Its message lists that id. If the program
// asks for it, the id also gets a record, by which a later attempt can skip the parcel. The store does not count that
// record as in flight, because a program takes each record in flight for the input of a workflow. An error in writing
// it is ignored, because the message still lists the id.

// These are the errors of a parcel that has failed without an error of its own.
const (
	parcelRefused   = "its publish fence was refused"
	parcelAbandoned = "the message to which it belongs has ended before it"
)

// parcel names a parcel and the producer that has begun to send it. That is empty for an earlier attempt.
type parcel struct{ id, producer string }

// noteSent adds a parcel whose producer has ended to the last ones.
func (p *reporting) noteSent(sent parcel) {
	p.sent = slices.DeleteFunc(p.sent, func(other parcel) bool { return other == sent })
	p.sent = append(p.sent[max(0, len(p.sent)+1-record.MaxListed):], sent)
}

// listParcels sets p.Parcels to the last ids that producers have begun to send.
func (p *reporting) listParcels() {
	p.Parcels = nil
	var isListed map[string]bool
	add := func(id string) {
		if id == "" || len(p.Parcels) == record.MaxListed || isListed[id] {
			return
		}
		if isListed == nil {
			isListed = make(map[string]bool, len(p.sent)+1)
		}
		isListed[id] = true
		p.Parcels = append(p.Parcels, id)
	}

	for i := range slices.Backward(p.running) {
		add(p.running[i].parcel)
	}
	for _, sent := range slices.Backward(p.sent) {
		add(sent.id)
	}
	slices.Reverse(p.Parcels)
}

// findParcel returns the record of a parcel, which has StageNew if there is none. It may also return a message with
// this id that is done, or whatever else has taken both keys.
func (l *Ledger) findParcel(id string) record.Record {
	r := l.load(id)
	if r.Stage() == record.StageNew || r.Stage() == record.StageDone || r.Kind == record.Parcel {
		return r
	}
	return l.load(codec.ParcelKey(id))
}

// beginParcel writes the record of the parcel that a call of the message "of" begins to send, unless it is done. It
// returns the record that it has replaced, or nil if it has written none.
func (l *Ledger) beginParcel(of string, started *run) (before *record.Record) {
	if started.parcel == "" {
		return nil
	}
	last := l.findParcel(started.parcel)
	if last.Stage() == record.StageDone || (last.Stage() != record.StageNew && last.Kind != record.Parcel) {
		return nil
	}

	r := record.New(record.Parcel, last.Key, "", record.StageActive)
	r.Step = started.Name
	r.Attempts = last.Attempts + 1
	producer := record.Step{Name: started.Name, Kind: record.Producer, Attempt: r.Attempts}
	r.Report = &record.Report{PartOf: of, Steps: []record.Step{producer}}
	l.saveParcel(&r)
	return &last
}

// withdrawParcel restores the record of a parcel whose producer has not run. A parcel that had none fails.
func (l *Ledger) withdrawParcel(of string, started *run) {
	if started.parcelBefore == nil {
		return
	}

	r := l.findParcel(started.parcel)
	switch {
	case !isOpenParcelOf(&r, of):
	case started.parcelBefore.Stage() != record.StageNew:
		l.saveParcel(started.parcelBefore)
	default:
		r.Report = &record.Report{PartOf: of}
		l.finishParcel(&r, parcelRefused)
	}
}

func isOpenParcelOf(r *record.Record, message string) bool {
	return r.Kind == record.Parcel && r.Report.PartOf == message && r.Stage() == record.StageActive
}

// settleParcel gives a parcel the outcome of its producer, even if the parcel's message has ended meanwhile.
func (l *Ledger) settleParcel(id string, end ending) {
	r := l.findParcel(id)
	switch {
	case r.Kind != record.Parcel || !r.Stage().IsPending():
	case end.outcome == call.Completed:
		l.finishParcel(&r, "")
	case end.outcome == call.Failed:
		l.finishParcel(&r, failureOf(end.text).Error)
	}
}

// endParcels ends those parcels of the message "of" that have no outcome yet, as done or as failed. The caller holds
// the store's lock.
func (l *Ledger) endParcels(of string, ids []string, isDone bool) {
	failure := parcelAbandoned
	if isDone {
		failure = ""
	}
	for _, id := range ids {
		l.endParcel(of, id, failure)
	}
}

// endParcel is like endParcels for one id, which may be empty. The parcel is done if failure is empty.
func (l *Ledger) endParcel(of, id, failure string) {
	if id == "" {
		return
	}
	if r := l.findParcel(id); isOpenParcelOf(&r, of) {
		l.finishParcel(&r, failure)
	}
}

// endInheritedParcels ends the parcels that reported attempts have left, if their message is no longer in flight. They
// fail if another workflow has left a publish in doubt, because no later one can know its outcome.
func (l *Ledger) endInheritedParcels(r *record.Record) {
	if r.Report == nil || (r.Stage().IsInFlight() && r.Report.DoubtOf == "") {
		return
	}

	l.endParcels(r.ID, r.Report.Parcels, r.Stage() == record.StageDone && r.Report.DoubtOf == "")
	if r.Stage() == record.StageDone {
		r.Report.Parcels = nil
	}
}

// finishParcel saves a parcel as failed with this error, or as done if that is empty.
func (l *Ledger) finishParcel(r *record.Record, failure string) {
	r.Failure = codec.FailureOf(failure)
	r.MoveTo(record.StageActive, record.OnDelivery) // The outcome of a producer may follow the failure of its message.
	if failure != "" {
		r.MoveTo(record.StageFailed, record.OnBareError)
	} else {
		r.MoveTo(record.StageDone, record.OnSuccess)
		r.Report = &record.Report{PartOf: r.Report.PartOf}
		// A done record without a workflow counts as done for all, so Once would refuse the parcel at its receiver.
		r.Workflow = r.Step
	}
	l.saveParcel(r)
}

func (l *Ledger) saveParcel(r *record.Record) {
	_ = l.store.Save(r) // The message still lists the parcel.
}

// Seen reports whether the store has a message or a parcel with this id that is done. A message in flight takes
// precedence over a parcel.
func (l *Ledger) Seen(id string) bool {
	l.store.Lock()
	defer l.store.Unlock()

	r := l.load(id)
	if r.Kind == record.UsersEntry || (r.Stage() != record.StageDone && !r.Stage().IsInFlight()) {
		r = l.load(codec.ParcelKey(id))
		return r.Kind == record.Parcel && r.Stage() == record.StageDone
	}
	return r.Stage() == record.StageDone
}
