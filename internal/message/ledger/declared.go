package ledger

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// With httphook.Options.Failed, a program can declare that a response is a failure despite its status. For example, a
// GraphQL server answers an invalid request with the status 200. Anybody who can reach the service can send any number
// of invalid requests. If the ledger stored a record for each, these records would fill the store and evict those of
// completed messages. So the ledger stores no record for such requests.

// leavesNoRecord is called when a delivery ends, and reports whether its record can be dropped. That is the case if
// httphook.Options.Failed has declared the first attempt a failure, and the handler has left nothing worth keeping. It
// has begun no effect, no producer and no delivery of another message, and none of its steps has failed.
func (r *reservation) leavesNoRecord() bool {
	if r.Reason != record.DeclaredFailure || !r.IsBareFailure() {
		return false
	}

	hasHistory := r.Attempts > 1 || r.Diverged
	return !hasHistory && len(r.Steps) == 0
}
