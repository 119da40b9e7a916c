package ledger

import (
	"math"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The master keeps one index of the messages that need an operator, with a list for each [record.Concern]. It is in
// memory, so it also has the messages that were evicted in this term. The ledger updates it whenever a message begins,
// ends or is changed by an operator, and index_search.go adds the messages of earlier terms.

// maxListed limits each list, so that no concern displaces another. A full list of doubts takes about 25 MB. Batches
// can fail by the thousand, and are less urgent. The last two lists need no limit, because the store has all their
// records.
var maxListed = [record.Concerns]int{
	record.SourceExhausted: 1000,
	record.RefusedByStop:   1000,
	record.HalfDone:        1000,
	record.InDoubt:         100_000,
	record.PartlyDone:      10_000,
	record.SetAside:        math.MaxInt,
	record.Stranded:        math.MaxInt,
}

var (
	looseConcerns = []record.Concern{record.SourceExhausted, record.RefusedByStop, record.HalfDone}
	doubtConcerns = []record.Concern{record.InDoubt, record.PartlyDone}
)

// doubtsPerLock is how many messages of a list are read before deliveries may go on.
const doubtsPerLock = 2048

// index is reset with each term.
type index struct {
	// mu guards the fields below, so that the status does not wait for the store. It is locked after the store.
	mu    sync.Mutex
	lists [record.Concerns]indexList
	// searchedIn is the term in which the whole store was last searched, or 0.
	searchedIn uint64
}

// indexList has the messages with one concern, by their keys.
type indexList struct {
	messages map[string]listed
	// overflowed says that a message has found no room since the last search.
	overflowed bool
}

// listed is what the advice to the operator says about a message.
type listed struct {
	record.Doubt
	// loose is nil unless the concern is a loose end.
	loose *record.LooseEnd
}

// update lists a message under the concerns that it has now, and under no others. age is the time since it has changed.
func (x *index) update(r *record.Record, age time.Duration) {
	r.Age = age

	x.mu.Lock()
	defer x.mu.Unlock()
	for c := range record.Concerns {
		list := &x.lists[c]
		delete(list.messages, r.Key)

		switch {
		case !r.HasConcern(c):
		case len(list.messages) >= maxListed[c]:
			list.overflowed = true
		default:
			list.add(r, slices.Contains(looseConcerns, c))
		}
	}
}

func (list *indexList) add(r *record.Record, isLoose bool) {
	at := time.Now().Add(-r.Age)
	entry := listed{Doubt: r.Doubt(at)}
	if isLoose {
		entry.loose = new(r.LooseEnd(at))
	}

	if list.messages == nil {
		list.messages = map[string]listed{}
	}
	list.messages[r.Key] = entry
}

// remove takes a key out of all lists.
func (x *index) remove(key string) { x.update(&record.Record{Key: key}, 0) }

// clear empties the lists of some concerns.
func (x *index) clear(concerns ...record.Concern) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, c := range concerns {
		x.lists[c] = indexList{}
	}
}

// reset empties all lists, and asks for a new search.
func (x *index) reset() {
	x.mu.Lock()
	defer x.mu.Unlock()
	clear(x.lists[:])
	x.searchedIn = 0
}

// keys returns the keys of the messages with a concern. An empty workflow stands for all workflows.
func (x *index) keys(c record.Concern, workflow string) []string {
	x.mu.Lock()
	defer x.mu.Unlock()

	var keys []string
	for key, m := range x.lists[c].messages {
		if workflow == "" || m.Workflow == workflow {
			keys = append(keys, key)
		}
	}
	return keys
}

// LooseEnds returns the listed messages of the last day that may be half done. Those of earlier terms are listed only
// after [Ledger.Search].
func (l *Ledger) LooseEnds() (all []record.LooseEnd) {
	l.index.mu.Lock()
	defer l.index.mu.Unlock()

	for _, c := range looseConcerns {
		for key, m := range l.index.lists[c].messages {
			if time.Since(m.loose.At) < record.LooseEndLifetime {
				all = append(all, *m.loose)
			} else {
				delete(l.index.lists[c].messages, key)
			}
		}
	}
	return all
}

// VisitDoubts calls visit for each ended message that is in doubt or partly done, and reports whether more are in doubt
// than the list has room for. Messages of earlier terms are listed only after [Ledger.Search]. Deliveries wait while
// visit runs, so it must be quick. A message that ends again during the call may be visited twice.
func (l *Ledger) VisitDoubts(visit func(record.Doubt)) (overflowed bool) {
	x := &l.index
	x.mu.Lock()
	defer x.mu.Unlock()

	visited := 0
	for _, c := range doubtConcerns {
		for _, m := range x.lists[c].messages {
			visit(m.Doubt)

			visited++
			if visited%doubtsPerLock == 0 {
				x.mu.Unlock()
				runtime.Gosched()
				x.mu.Lock()
			}
		}
	}
	return x.lists[record.InDoubt].overflowed
}

// Stranded returns the keys of the stranded messages, sorted. It checks that the store still has the first of them, up
// to the given number. A later one may have expired or been removed.
func (l *Ledger) Stranded(checked int) []string {
	l.Search()
	keys := l.index.keys(record.Stranded, "")
	if len(keys) == 0 { // The status need not wait for the store then.
		return nil
	}
	slices.Sort(keys)

	l.store.Lock()
	defer l.store.Unlock()
	return slices.DeleteFunc(keys, func(key string) bool {
		if checked == 0 {
			return false
		}
		if !l.stillHas(record.Stranded, key) {
			return true
		}
		checked--
		return false
	})
}

// stillHas reports whether the stored record of a listed message has a concern, and otherwise takes the message off
// that list. The store may have evicted the record, or an operator may have removed it. The caller holds the store's
// lock.
func (l *Ledger) stillHas(c record.Concern, key string) bool {
	if r := l.store.Peek(key); r.HasConcern(c) {
		return true
	}

	l.index.mu.Lock()
	defer l.index.mu.Unlock()
	delete(l.index.lists[c].messages, key)
	return false
}

// CountListed returns how many messages the index has with a concern.
func (l *Ledger) CountListed(c record.Concern) int {
	l.index.mu.Lock()
	defer l.index.mu.Unlock()
	return len(l.index.lists[c].messages)
}
