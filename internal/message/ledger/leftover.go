package ledger

import (
	"errors"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file ends the messages that nobody is processing, without a delivery. None of its functions waits for the
// commit.

// Drop ends the wait for another delivery of an active message, so that the store may evict its record.
func (l *Ledger) Drop(key string) error {
	return l.changeIdle(key, func(r *record.Record) error {
		if r.Stage() != record.StageActive || !r.Kind.IsMessage() {
			return nil
		}

		r.MoveTo(record.StageFailed, record.OnDrop)
		r.Failure = codec.FailureOf(codec.Word(record.Dropped, ""))
		return l.saveEnded(r)
	})
}

// NoteDoneElsewhere marks a message in flight as done, because the other master of a split has completed it.
func (l *Ledger) NoteDoneElsewhere(key string) error {
	return l.changeIdle(key, func(r *record.Record) error {
		if !r.Stage().IsInFlight() || !r.Kind.IsMessage() {
			return nil
		}

		r.MoveTo(record.StageDone, record.OnDoneElsewhere)
		return l.saveEnded(r)
	})
}

// Settle ends a message as done or as failed, because the program has decided so. It creates the record if the key has
// none, or has a user's entry.
func (l *Ledger) Settle(key string, isDone bool) error {
	return l.changeIdle(key, func(r *record.Record) error {
		if r.Stage() == record.StageNew || r.Kind == record.UsersEntry {
			*r = record.Record{Kind: record.Reported, Key: key, ID: key, Report: new(record.Report)}
		}

		stage := r.Stage()
		canFail := stage == record.StageNew || stage == record.StageDone || stage.IsInFlight()
		switch {
		case stage == record.StageReplaced: // Its id belongs to another message.
		case isDone && stage != record.StageDone:
			r.MoveTo(record.StageDone, record.OnSettle)
		case !isDone && stage == record.StageKept:
			r.MoveTo(record.StageFinal, record.OnSettle)
		case !isDone && canFail:
			r.MoveTo(record.StageFailed, record.OnSettle)
		}
		return l.saveEnded(r)
	})
}

// changeIdle calls change with the record under a key, unless that is a run or its message is being processed.
func (l *Ledger) changeIdle(key string, change func(*record.Record) error) error {
	l.store.Lock()
	defer l.store.Unlock()
	if l.Holds(key) {
		return ErrBusy
	}

	r := l.store.Load(key)
	if r.Kind == record.Run || r.Kind == record.Note {
		return ErrRun
	}
	return change(&r)
}

// saveEnded ends the parcels of a message that has ended without a delivery, and saves its record.
func (l *Ledger) saveEnded(r *record.Record) error {
	isDone := r.Stage() == record.StageDone
	if isDone {
		r.Failure = record.Failure{}
	}

	if p := r.Report; p != nil {
		l.endParcels(r.ID, p.Parcels, isDone)
		p.Stranded = false
		if isDone {
			p.Steps = nil
			p.Parcels = nil
			p.DoubtOf = ""
		}
	}

	if err := l.store.Save(r); err != nil && !errors.Is(err, ErrUnreplicated) {
		return err
	}
	l.index.update(r, 0)
	return nil
}
