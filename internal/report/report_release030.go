package report

// An instance of 0.3.0 or earlier offers no stream, and rejects a whole request for a field of [Extras]. The reporter
// then leaves these fields out, so that the program behaves as one of 0.3.0 does.

// rejectsExtras reports whether an instance of 0.3.0 or earlier has rejected the batch because an event has [Extras].
func (c *client) rejectsExtras(response reply, batch []Event) bool {
	if response.status != 400 || c.offersStream {
		return false
	}
	for i := range batch {
		if batch[i].Extras != (Extras{}) {
			return true
		}
	}
	return false
}

// withoutExtras returns the batch in the form that an instance of 0.3.0 or earlier accepts. An event that only carries
// [Extras] is left out, and answered at once.
func withoutExtras(batch []Event) []Event {
	kept := batch[:0]
	for i, e := range batch {
		e.Extras = Extras{}
		if e.Phase == Running {
			answer(batch[i:i+1], verdict{})
		} else {
			kept = append(kept, e)
		}
	}
	return kept
}

// Commits reports whether the instance can delay an answer until a commit, as [Extras].Commit requests. That is assumed
// until the instance rejects the field, as release 0.3.0 does.
func (r *Reporter) Commits() bool { return !r.noExtras.Load() }
