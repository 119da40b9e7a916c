package shop

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// ErrStale is returned by the source and the sink for a fencing token that is smaller than one
// they have seen.
var ErrStale = errors.New("the fencing token is outdated: another instance is master now")

// Attachment identifies a master to the source. The master sends it before it fetches orders.
type Attachment struct {
	Token, Instance string
	PID             int
	Started         time.Duration // boottime.Now in that process
}

// Source is a queue of generated orders that requires acknowledgements. An order that was delivered but not
// acknowledged is delivered again to the next master that calls Attach. Source is safe for concurrent use.
type Source struct {
	mu      sync.Mutex // guards all below
	highest string     // greatest token seen; tokens compare as strings
	made    int        // greatest number that exists
	handed  int        // greatest number that was handed out
	open    map[int]bool
	again   []int // unacknowledged orders that wait to be delivered again, sorted
	closed  bool
	changed chan struct{} // closed and replaced to wake the callers of Take
}

// NewSource returns an empty source.
func NewSource() *Source { return &Source{open: map[int]bool{}, changed: make(chan struct{})} }

// Make adds one order.
func (s *Source) Make() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.made++
		s.wake()
	}
}

// Close makes later calls of Make do nothing. The existing orders are still delivered.
func (s *Source) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.wake()
}

func (s *Source) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// admit returns ErrStale if the fencing token is lower than one seen before. Otherwise it stores the token.
func (s *Source) admit(token string) error {
	if token < s.highest {
		return ErrStale
	}
	s.highest = token
	return nil
}

// Attach registers a new master by its fencing token. From now on the source rejects smaller tokens. It
// queues all unacknowledged orders for delivery again, and returns their number.
func (s *Source) Attach(token string) (again int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.admit(token); err != nil {
		return 0, err
	}

	s.again = s.again[:0]
	for n := range s.open {
		s.again = append(s.again, n)
	}
	slices.Sort(s.again)
	s.wake()
	return len(s.again), nil
}

// Take returns the next order, and waits if there is none. ok is false if ctx ends first.
func (s *Source) Take(ctx context.Context, token string) (o Order, ok bool, err error) {
	for {
		s.mu.Lock()
		err := s.admit(token)
		n := 0
		switch {
		case err != nil || ctx.Err() != nil: // No order is handed out.
		case len(s.again) > 0:
			n = s.again[0]
			s.again = s.again[1:]
		case s.handed < s.made:
			s.handed++
			n = s.handed
			s.open[n] = true
		}
		changed := s.changed
		s.mu.Unlock()

		if err != nil || n > 0 {
			return Order{Number: n}, n > 0, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return o, false, nil
		}
	}
}

// Ack removes an order from the queue, even if it was delivered to an earlier master.
func (s *Source) Ack(token string, number int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.admit(token); err != nil {
		return err
	}

	delete(s.open, number)
	if i, ok := slices.BinarySearch(s.again, number); ok {
		s.again = slices.Delete(s.again, i, i+1)
	}
	return nil
}

// Count returns how many orders were created, and how many of them were delivered.
func (s *Source) Count() (made, handed int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.made, s.handed
}

// Open returns the sorted numbers of the orders that were delivered but not acknowledged.
func (s *Source) Open() []int {
	s.mu.Lock()
	defer s.mu.Unlock()

	list := make([]int, 0, len(s.open))
	for n := range s.open {
		list = append(list, n)
	}
	slices.Sort(list)
	return list
}
