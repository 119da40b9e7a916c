package shop

import (
	"strconv"
	"sync"
	"time"
)

// Verdict says whether the sink accepted a write, or why it rejected it.
type Verdict string

// The verdicts.
const (
	Taken  Verdict = "taken"
	Stale  Verdict = "stale"  // a greater token has been seen
	Repeat Verdict = "repeat" // a write with this key has been accepted
)

// Write is a request to charge or to ship an order.
type Write struct {
	// ID is the id of the order, and Effect is Charge or Ship.
	ID, Effect string
	// Key is the effect's key, by which the sink recognises a repetition.
	Key string
	// Token is the writer's fencing token.
	Token string
}

// Entry records one write in the sink's log, with its outcome and time.
type Entry struct {
	Write
	Verdict Verdict
	At      time.Duration // on the clock of the sink
}

// Sink receives the charges and the shipments. It rejects a write whose fencing token
// is smaller than one it has seen, and accepts each key only once. It logs every write, accepted
// or not. It is safe for concurrent use.
type Sink struct {
	now func() time.Duration

	mu      sync.Mutex // guards all below
	highest string     // greatest token seen; tokens compare as strings
	keys    map[string]bool
	shipped map[string]bool
	prefix  int // prefix is the result of UpTo.
	books   []Entry
}

// NewSink returns an empty sink. Its argument is the clock for the timestamps in the sink's log.
func NewSink(now func() time.Duration) *Sink {
	return &Sink{now: now, keys: map[string]bool{}, shipped: map[string]bool{}}
}

// Write accepts a charge or a shipment, unless its token is outdated or its key has been used.
func (s *Sink) Write(w Write) Verdict {
	s.mu.Lock()
	defer s.mu.Unlock()

	e := Entry{Write: w, Verdict: Taken, At: s.now()}
	switch {
	case s.admit(w.Token) != nil:
		e.Verdict = Stale
	case s.keys[w.Key]:
		e.Verdict = Repeat
	default:
		s.keys[w.Key] = true
		if w.Effect == Ship {
			s.shipped[w.ID] = true
		}
		for s.shipped[strconv.Itoa(s.prefix+1)] {
			s.prefix++
		}
	}

	s.books = append(s.books, e)
	return e.Verdict
}

func (s *Sink) admit(token string) error {
	if token < s.highest {
		return ErrStale
	}
	s.highest = token
	return nil
}

// See makes the sink reject all fencing tokens smaller than this one from now on. It returns ErrStale if the
// sink has already seen a greater token.
func (s *Sink) See(token string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.admit(token)
}

// UpTo returns the greatest n for which the sink has the shipments of all orders from 1 to n.
func (s *Sink) UpTo() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.prefix
}

// Around returns the times of the old master's last write and of the new master's first write. The new master
// is identified by its token. Writes rejected as stale are ignored. ok is false if the new master has not
// written yet.
func (s *Sink) Around(token string) (last, first time.Duration, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.books {
		if e.Verdict == Stale {
			continue
		}
		if e.Token >= token {
			return last, e.At, true
		}
		last = e.At
	}
	return last, 0, false
}

// Books returns a copy of the sink's log: all writes in order, including the rejected ones.
func (s *Sink) Books() []Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]Entry(nil), s.books...)
}
