package ledger

// This file adds the messages of earlier terms to the index.

// Search lists the stored messages that need an operator. It reads the store once in each term, and again when a list
// that had overflowed is less than half full. No delivery waits for it.
func (l *Ledger) Search() {
	l.searching.Lock()
	defer l.searching.Unlock()

	term := l.term.Load()
	if l.index.beginSearch(term) && !l.search(false) {
		l.index.searchAgain()
	}
}

// beginSearch reports whether the store has to be searched in this term, and counts that search as done.
func (x *index) beginSearch(term uint64) (isNeeded bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	isNeeded = x.searchedIn != term
	x.searchedIn = term

	for c := range x.lists {
		if list := &x.lists[c]; list.overflowed && len(list.messages) < maxListed[c]/2 {
			isNeeded = true
			list.overflowed = false
		}
	}
	return isNeeded
}

// searchAgain makes the next call of [Ledger.Search] read the store.
func (x *index) searchAgain() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.searchedIn = 0
}

// searchInFlight lists the messages that earlier masters have set aside, before a call that may set another one aside.
// That call waits, so this reads only the messages in flight, once in each term.
func (l *Ledger) searchInFlight() {
	if term := l.term.Load(); l.searchedInFlight.Load() != term {
		l.search(true)
		l.searchedInFlight.Store(term)
	}
}

// search updates the index from the store, and reports whether it has seen all writes of earlier terms. It locks the
// store only for one record at a time.
func (l *Ledger) search(onlyInFlight bool) (isComplete bool) {
	keys, isComplete := l.store.Suspects(onlyInFlight)
	for _, key := range keys {
		l.store.Lock()
		l.Reindex(key)
		l.store.Unlock()
	}
	return isComplete
}

// Reindex updates the index from the stored record with this key, unless its message is being processed. It reads with
// Store.Peek, because a Load counts as a use, and the store would then evict younger done messages before this one. The
// caller holds the store's lock.
func (l *Ledger) Reindex(key string) {
	if !l.Holds(key) {
		r := l.store.Peek(key)
		r.Key = key
		l.index.update(&r, r.Age)
	}
}
