package ledger

import "bytes"

// This file ends the messages in flight that their source will not deliver again. It also serves reported messages.

// droppedText is the only sign in a record that its message was dropped, so it must never change.
const droppedText = "it was left in flight, and its source did not deliver it again"

// WasDropped reports whether [Ledger.Drop] has ended the message, and nothing has happened to it since.
func (r *Record) WasDropped() bool { return !r.Stage().IsInFlight() && IsDropError(r.Error) }

// IsDropError reports whether text is the stored error of a dropped message, for a caller that has no [Record].
func IsDropError(text string) bool { return text == droppedText }

// MayBeDropped is a quick test that is true for all bytes that contain the record of a dropped message.
func MayBeDropped(stored []byte) bool { return bytes.Contains(stored, []byte(droppedText)) }

// Drop ends the wait for another delivery of an active message, so that the store may evict its record. It does not
// wait for the commit.
func (l *Ledger) Drop(key string) error {
	l.store.Lock()
	defer l.store.Unlock()
	if l.Holds(key) {
		return ErrBusy
	}

	if r := l.load(key); r.Stage() == StageActive {
		r.moveTo(StageFailed, onDrop)
		r.Error = droppedText
		if err := l.store.SaveEnd(&r); err != nil {
			return err
		}
	}

	l.doubts.update(new(l.load(key)), 0)
	return nil
}

// NoteDoneElsewhere marks a message in flight as done, because the other master of a split has completed it. It does
// not wait for the commit.
func (l *Ledger) NoteDoneElsewhere(key string) error {
	l.store.Lock()
	defer l.store.Unlock()
	if l.Holds(key) {
		return ErrBusy
	}

	r := l.load(key)
	if !r.Stage().IsInFlight() {
		return nil
	}

	r.moveTo(StageDone, onDoneElsewhere)
	r.Error = ""
	return l.store.SaveEnd(&r)
}
