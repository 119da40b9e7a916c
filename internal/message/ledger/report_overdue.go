package ledger

import "time"

// ReportedBefore returns the ids of the reported messages whose attempt has begun before this time, and is still in
// progress.
func (l *Ledger) ReportedBefore(t time.Time) (ids []string) {
	l.store.Lock()
	defer l.store.Unlock()
	for key, r := range l.reservations {
		if r.report != nil && r.BeganAt.Before(t) {
			ids = append(ids, key)
		}
	}
	return ids
}
