package ledger

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// Failing returns the messages that have failed at least the given number of times without an effect, and have not
// ended since. They are not in flight between their tries, so a search of the messages in flight misses them.
func (l *Ledger) Failing(tries uint32) (all []record.Record) {
	l.store.Lock()
	defer l.store.Unlock()

	seen := map[string]bool{}
	for _, f := range l.room.failures {
		if f.attempts < tries || seen[f.key] {
			continue
		}
		seen[f.key] = true
		if r := l.load(f.key); r.IsBareFailure() || r.Stage().IsInFlight() {
			all = append(all, r)
		}
	}
	return all
}
