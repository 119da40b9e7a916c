package ledger

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file has an operator's changes of a message.

// Cancel ends a message for an operator, so that its deliveries fail permanently. A delivery in progress is
// interrupted. Cancel does not wait for the commit.
func (l *Ledger) Cancel(key string) error {
	l.store.Lock()
	defer l.store.Unlock()
	return l.cancel(key)
}

// CancelIdle is like Cancel, but only ends a message in flight that nobody is processing.
func (l *Ledger) CancelIdle(key string) error {
	return l.changeIdle(key, func(r *record.Record) error {
		if !r.Stage().IsInFlight() {
			return nil
		}
		return l.cancel(key)
	})
}

// cancel carries out Cancel. The caller holds the store's lock.
func (l *Ledger) cancel(key string) error {
	held := l.reservations[key]
	r := new(l.store.Load(key))
	if held != nil {
		r = held.current()
	}

	switch {
	case r.Stage() == record.StageDone:
		return ErrDone
	case r.Stage() == record.StageNew, !r.Kind.IsMessage():
		return nil
	}

	l.renewPromise(r.Workflow)
	before := *r
	r.DropLooseEnd()
	if r.Stage().IsPending() {
		r.MoveTo(record.StageCancelled, record.OnCancel)
	} else {
		r.MoveTo(record.StageCancelled, record.OnLateCancel)
	}
	r.Reply = delivery.Reply{}
	if r.Kind != record.Delivery {
		r.Report.Stranded = false
	}

	if err := l.store.Save(r); err != nil {
		*r = before
		return err
	}
	if held == nil {
		l.endInheritedParcels(r)
	}

	l.index.update(r, 0)
	if held != nil {
		held.cancelledAt = time.Now().UnixMilli()
		held.interrupt(delivery.ErrCancelled)
	}
	return nil
}

// Retry reopens a message that is cancelled, has failed or is set aside, so that it is in flight and its next delivery
// runs again. It does not wait for the commit.
func (l *Ledger) Retry(key string) error { return l.retry(key, false) }

// RetryCorrected is like Retry, for an operator who has made sure that the open parts may run with other items. The
// effects inside a part whose item changes run again. It also accepts a message with parts between two attempts.
func (l *Ledger) RetryCorrected(key string) error { return l.retry(key, true) }

func (l *Ledger) retry(key string, isCorrected bool) error {
	l.store.Lock()
	defer l.store.Unlock()

	r := l.load(key)
	correctsParts := isCorrected && r.HasCheckpoint()
	switch {
	case l.Holds(key):
		return ErrBusy
	case r.Stage() == record.StageDone:
		return ErrDone
	case r.Stage() == record.StageActive && !correctsParts, r.Stage() == record.StageNew:
		return ErrNotEnded
	case r.IsReplaced():
		return errReplaced
	}

	story := codec.StoryOf(&r)
	story.NoteRetry(&r, time.Now())
	r.EncodedStory = codec.EncodeStory(&story)

	r.Reopen()
	if correctsParts {
		r.AcceptCorrections()
	}

	r.Kind = record.Delivery
	r.DropLooseEnd()
	r.Resumed = l.hasResumer(&r)
	if err := l.saveIdle(&r); err != nil {
		return err
	}
	return l.unarchive(&r)
}
