package ledger

import (
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// StopSignal lets any number of refused deliveries share one wait for the program's signal to stop.
type StopSignal struct {
	// mu guards received, which is nil unless the signal is awaited.
	mu       sync.Mutex
	received chan struct{}
}

// Watch returns a channel that is closed once the program has received the signal to stop, or has lost its instance.
func (s *StopSignal) Watch(instance Caller) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.received == nil {
		s.received = make(chan struct{})
		go s.await(instance)
	}
	return s.received
}

// await polls the instance, and then closes the channel that Watch has returned.
func (s *StopSignal) await(instance Caller) {
	for err := ErrBeforeSignal; IsBeforeSignal(err); {
		_, err = instance.Call(&call.Signal{})
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.received)
	s.received = nil
}
