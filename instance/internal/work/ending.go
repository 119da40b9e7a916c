package work

import (
	"sync"
	"time"
)

// Ending is the time span of the last shutdown of the command or function. A message that fails within this
// span was probably interrupted by the shutdown, so it stays in flight for the next master.
type Ending struct {
	mu           sync.Mutex // guards the fields below
	since, until time.Time  // when the last shutdown began and ended; zero if that has not happened yet
}

// Begin records that the shutdown of the command or function starts now.
func (e *Ending) Begin() { e.beginAt(time.Now()) }

// beginAt records when the shutdown of the command or function began. Of several calls during one shutdown,
// the earliest time counts.
func (e *Ending) beginAt(at time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.since.IsZero() || !e.until.IsZero() || at.Before(e.since) {
		e.since = at
		e.until = time.Time{}
	}
}

// Finish records that the shutdown of the command or function is complete. Call it before the next start.
func (e *Ending) Finish() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.until.IsZero() {
		e.until = time.Now()
	}
}

// Contains reports whether the given time falls within the last shutdown of the command or function.
func (e *Ending) Contains(at time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	begun := !e.since.IsZero() && !at.Before(e.since)
	return begun && (e.until.IsZero() || !at.After(e.until))
}
