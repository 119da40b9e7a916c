package ledger

import (
	"errors"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Unless the store keeps them apart, messages and the user's own entries share their keys. This file makes sure that
// neither replaces the other.

// PrefixAdvice is the remedy for [ErrIDOfEntry] and [ErrKeyOfMessage].
const PrefixAdvice = `give the keys of your own entries a prefix that no message's id has, such as "state/"`

var (
	// ErrIDOfEntry refuses a new message whose id is the key of a user's entry.
	ErrIDOfEntry = fmt.Errorf("the id is the key of an entry in the cache; remove that entry, and %s", PrefixAdvice)
	// ErrKeyOfMessage refuses a user's entry whose key is that of a message.
	ErrKeyOfMessage = errors.New("the key belongs to a message")
)

// BeginPut reserves a key for a user's entry until the call of end, or returns ErrKeyOfMessage. The store alone could
// not decide that, because it gets the record of a new message a little after its start.
func (l *Ledger) BeginPut(key string) (end func(), _ error) {
	l.store.Lock()
	defer l.store.Unlock()

	// Another instance than the master refuses the put anyway, with the error that helps more.
	r := l.load(key)
	if r.Stage() != record.StageNew && r.Kind.IsMessage() && l.leaseLeft(l.term.Load()) > 0 {
		return nil, ErrKeyOfMessage
	}

	l.puts[key]++
	return func() { l.endPut(key) }, nil
}

func (l *Ledger) endPut(key string) {
	l.store.Lock()
	defer l.store.Unlock()

	l.puts[key]--
	if l.puts[key] == 0 {
		delete(l.puts, key)
	}
}

// isOwnEntry reports whether a record stands for a user's entry that no message may replace.
func isOwnEntry(r *record.Record) bool { return r.Kind == record.UsersEntry && !r.WasInFlight }

// hasIDOfEntry reports whether a message is new, and has the key of a user's entry as its id.
func (l *Ledger) hasIDOfEntry(r *record.Record) bool {
	return r.Stage() == record.StageNew && r.Key != r.ID && isOwnEntry(new(l.load(r.ID)))
}
