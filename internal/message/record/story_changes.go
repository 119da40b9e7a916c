package record

import "time"

// maxChanges is how many of an operator's changes a story keeps. It keeps the latest.
const maxChanges = 8

// Change is an operator's cancel or retry of a message.
type Change struct {
	Kind ChangeKind
	// At is in ms since 1970, and After is the number of the last attempt that had begun by then.
	At    int64
	After uint32
}

// ChangeKind says what an operator has done. Its values are stored.
type ChangeKind uint8

// These are the kinds of changes.
const (
	ChangeCancel ChangeKind = 1 + iota
	ChangeRetry
)

// NoteCancel adds the cancel of a message that is about to run again, if it was cancelled. Until then the stage shows
// the cancel, which is the last change of the record.
func (s *Story) NoteCancel(r *Record, now time.Time) {
	if r.Stage() == StageCancelled {
		s.note(Change{Kind: ChangeCancel, At: now.Add(-r.Rest()).UnixMilli(), After: r.Attempts})
	}
}

// NoteRetry adds an operator's retry. It is called before the record changes.
func (s *Story) NoteRetry(r *Record, now time.Time) {
	s.NoteCancel(r, now)
	s.note(Change{Kind: ChangeRetry, At: now.UnixMilli(), After: r.Attempts})
}

func (s *Story) note(c Change) {
	s.Changes = append(s.Changes, c)
	s.Changes = s.Changes[max(0, len(s.Changes)-maxChanges):]
}
