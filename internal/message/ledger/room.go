package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The store evicts finished records in the order of their last use, and then no longer recognises their messages as
// done. To delay that, the ledger itself limits two less valuable things: the bodies of replies, and the records of
// messages that have failed without an effect.

// Limits describe the room that the store has for finished records.
type Limits struct {
	Finished int   // how many records it keeps; 0 if only its memory limits them
	Bodies   int64 // how many bytes the bodies of replies may take together
}

const (
	maxFailures = 1000 // failures without consequences that are kept, if that is at most a tenth of Limits.Finished
	smallBody   = 128  // a body of up to this size is never dropped, because the rest of its record is larger
)

// room lists the data that can be dropped first, with the oldest at the front. It is reset with each term.
type room struct {
	failures  []bareFailure
	bodies    []body
	bodyBytes int64 // the size of all bodies
	search    bodySearch
	replaced  int // how many replaced records were kept
}

// bodySearch is the state of the search for the bodies of replies that earlier masters have stored.
type bodySearch struct {
	// closed says that the search is complete, or that a page is being read.
	closed bool
	// next is the argument for Store.Finished.
	next  string
	found []earlierBody
	pages int64
}

// The ledger stores the bodies of replies, and drops the oldest when they take too much memory. A new master first has
// to search the store for the bodies of earlier masters, and drops none of those until it has found them all. Meanwhile
// each new body can make the store evict done messages. bytesPerPage sets the pace of that search: the master reads one
// page of records for each bytesPerPage bytes of new bodies.
const bytesPerPage = 4 << 10

// earlierBody is the body of a reply that an earlier master has stored.
type earlierBody struct {
	body
	// written is in ms since 1970.
	written int64
}

// bareFailure names the record of a message that has failed without an effect, and the session that has delivered it.
type bareFailure struct {
	key      string
	attempts uint32
	session  *Session
}

// body names a record that stores the body of a reply, and has the size of that body.
type body struct {
	key  string
	size int64
}

// makeRoom is called when a delivery has ended. If its record has a large reply body, or has failed without an effect,
// makeRoom lists it as data that can be dropped. It then drops the oldest such data beyond the limits.
func (l *Ledger) makeRoom(s *Session, r *record.Record) {
	room := &l.room
	if len(r.Reply.Body) > smallBody {
		size := int64(len(r.Reply.Body))
		room.bodies = append(room.bodies, body{r.Key, size})
		room.bodyBytes += size
		l.dropBodies(len(room.bodies))
	}

	if !r.IsBareFailure() {
		return
	}

	// Keep at most maxFailures of these records, and at most a tenth of the store's limit, if it has one. The oldest is
	// removed only if its message has not been tried again since.
	room.failures = append(room.failures, bareFailure{r.Key, r.Attempts, s})
	if len(room.failures) > max(1, min(maxFailures, cmp.Or(l.store.Limits().Finished, 10*maxFailures)/10)) {
		oldest := room.failures[0]
		room.failures[0] = bareFailure{}
		room.failures = room.failures[1:]
		if old := l.load(oldest.key); old.IsBareFailure() && old.Attempts == oldest.attempts {
			l.store.Remove(oldest.key)
		}
	}
}

// dropBodies drops up to n of the oldest bodies of replies while they exceed the store's limits. It reports whether
// there may be more to drop.
func (l *Ledger) dropBodies(n int) (more bool) {
	room := &l.room
	limits := l.store.Limits()
	for range n {
		tooMany := limits.Finished > 0 && len(room.bodies) > limits.Finished
		if (room.bodyBytes <= limits.Bodies && !tooMany) || len(room.bodies) == 0 {
			return false
		}

		oldest := room.bodies[0]
		room.bodies[0] = body{}
		room.bodies = room.bodies[1:]
		room.bodyBytes -= oldest.size

		if r := l.load(oldest.key); len(r.Reply.Body) > 0 && !l.Holds(r.Key) {
			r.Reply.Body = nil
			r.Reply.Cut = true
			r.Tidied = true
			_ = l.store.Save(&r) // it fails only at the end of the term
		}
	}
	return true
}

// findBodies continues the search for the reply bodies that earlier masters have stored, so that those can be dropped
// too. Each delivery that stores a body does a share of that work, in proportion to its size. So a master that stores
// no bodies does not search.
func (l *Ledger) findBodies() {
	for lags := true; lags; {
		lags = l.searchPage()
	}
}

// searchPage searches one page of the finished records for the bodies of replies. After the last page it adds them all
// to l.room. It reports whether another page is due, because this term has stored more bodies than bytesPerPage allows.
func (l *Ledger) searchPage() (lags bool) {
	l.store.Lock()
	term := l.term.Load()
	search := l.room.search
	l.room.search = bodySearch{closed: true} // so that no other goroutine searches while the lock is released
	l.store.Unlock()
	if search.closed {
		return false
	}

	found := search.found
	now := time.Now()
	next := l.store.Finished(smallBody, search.next, func(r *record.Record) {
		if len(r.Reply.Body) > smallBody {
			found = append(found, earlierBody{body{r.Key, int64(len(r.Reply.Body))}, now.Add(-r.Age).UnixMilli()})
		}
	})
	if next == "" {
		slices.SortFunc(found, func(a, b earlierBody) int { return cmp.Compare(a.written, b.written) })
	}

	l.store.Lock()
	defer l.store.Unlock()
	if l.term.Load() != term {
		return false
	}

	if next != "" {
		l.room.search = bodySearch{next: next, found: found, pages: search.pages + 1}
		return l.room.search.pages*bytesPerPage < l.room.bodyBytes
	}
	l.listEarlierBodies(found)
	return false
}

// listEarlierBodies puts the bodies of earlier terms before those of this one, and drops those that exceed the limits.
func (l *Ledger) listEarlierBodies(found []earlierBody) {
	listed := map[string]bool{}
	for _, b := range l.room.bodies {
		listed[b.key] = true
	}

	var older []body
	for _, b := range found {
		if !listed[b.key] {
			older = append(older, b.body)
			l.room.bodyBytes += b.size
		}
	}

	l.room.bodies = append(older, l.room.bodies...)
	for l.dropBodies(64) { // other deliveries go on meanwhile
		l.store.Unlock()
		l.store.Lock()
	}
}
