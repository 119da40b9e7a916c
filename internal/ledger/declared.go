package ledger

// GraphQL answers an invalid request with the status 200, and a program declares that as a failure. Anybody who can
// reach the service can send such requests in any number. In a full store each of their records would evict a done
// message, so the ledger keeps none.

// DeclaredError is the error of a request whose response has failed according to httphook.Options.Failed.
const DeclaredError = "the response describes a failure, according to Options.Failed"

// leavesNoRecord reports whether the delivery that ends is a declared failure of which nothing has to be remembered.
func (r *reservation) leavesNoRecord() bool {
	if r.Error != DeclaredError || !r.isBareFailure() {
		return false
	}

	hasHistory := r.Attempts > 1 || r.Diverged
	return !hasHistory && !r.HasInner && len(r.Steps) == 0
}
