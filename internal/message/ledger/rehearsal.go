package ledger

// Rehearse makes the ledger ask each delivery to rehearse a takeover; see [Answer].Rehearse.
func (l *Ledger) Rehearse() { l.rehearses.Store(true) }

// listResults carries out call.Results. Like a renewal, the call is refused if the delivery may not go on. The caller
// holds the store's lock.
func (s *Session) listResults(r *reservation) (Answer, error) {
	a, err := s.renew(r)
	if err != nil || a.State != "" {
		return a, err
	}

	a.Progress = r.progress()
	a.Begun = r.HasEffects()
	return a, nil
}

// OnlyReports says why a workflow without deliveries is not rehearsed.
const OnlyReports = "its hooks only report, and a rehearsal needs Deliver and Effect of the Go library"
