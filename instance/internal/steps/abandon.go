package steps

// Abandon ends the workflow of a message that a command left open when it exited. Otherwise [Tracker.Forget] would
// report that workflow later, and so put a cancelled message in flight again.
func (s *Tracker) Abandon(id string, why error) {
	exited := s.cfg.Exited()

	s.mu.Lock()
	m := s.open[id]
	abandoned := m != nil && m.began.Before(exited)
	if abandoned {
		delete(s.open, id)
	}
	s.mu.Unlock()

	if abandoned {
		m.span.End(&why)
	}
}
