package ledger

// OpResults returns the results that the next delivery of the message would get. It is for a rehearsal, in which a
// handler begins again within its delivery.
const OpResults Op = "results"

// OpRehearsal reports on the rehearsal of Call.Workflow, for the summary that the instance prints. Without a mode, it
// says that the delivery compares its runs, and will report what it finds.
const OpRehearsal Op = "rehearsal"

// These are the modes of OpRehearsal. Call.Error has their text.
const (
	// Warning repeats a warning from the program's log. It needs no delivery in progress.
	Warning Mode = "warning"
	// Omitted says that some or all of the delivery's work is not rehearsed.
	Omitted Mode = "omitted"
)

// Rehearse makes the ledger ask each delivery to rehearse a takeover; see [Answer].Rehearse.
func (l *Ledger) Rehearse() { l.rehearses.Store(true) }

// listResults carries out OpResults. Like a renewal, the call is refused if the delivery may not go on. The caller
// holds the store's lock.
func (s *Session) listResults(r *reservation) (Answer, error) {
	a, err := s.permit(r, &Call{Op: OpRenew})
	if err != nil || a.State != "" {
		return a, err
	}

	a.Results = r.results()
	a.Begun = r.HasEffects()
	return a, nil
}

// OnlyReports says why a workflow without deliveries is not rehearsed.
const OnlyReports = "its hooks only report, and a rehearsal needs Deliver and Effect of the Go library"
