package ledger

// A GraphQL server answers an invalid request with the status 200, and the program declares that response a failure
// with httphook.Options.Failed. Anybody who can reach the service can send any number of invalid requests. In a full
// store, the record of each would evict the record of a completed message. So the ledger stores no record for them.

// DeclaredError is the error of a request for whose response httphook.Options.Failed has returned true.
const DeclaredError = "the response describes a failure, according to Options.Failed"

// leavesNoRecord reports whether the record of this ending delivery can be dropped. That is the case for a declared
// failure at the first attempt, if the handler has begun no effect, step or inner delivery.
func (r *reservation) leavesNoRecord() bool {
	if r.Error != DeclaredError || !r.isBareFailure() {
		return false
	}

	hasHistory := r.Attempts > 1 || r.Diverged
	return !hasHistory && !r.HasInner && len(r.Steps) == 0
}
