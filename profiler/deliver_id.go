package profiler

import (
	"fmt"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// checkID returns an error unless the ledger can store id. The error is not permanent, or a source that sets no ids
// would discard all its messages.
func (s *Step) checkID(id string) error {
	var cause string
	switch {
	case id == "":
		cause = "the id is empty"
	case len(id) > ledger.MaxID:
		cause = fmt.Sprintf("the id that begins with %.64q has %d bytes", id, len(id))
	case !utf8.ValidString(id):
		cause = fmt.Sprintf("the id %.64q is not UTF-8", id)
	default:
		return nil
	}

	// Such a message has no record in which an operator could find it.
	s.profiler.notify(&call.InvalidID{Workflow: s.name, Error: cause})
	return fmt.Errorf("profiler: the id %.64q has %d bytes, and must be UTF-8 of 1 to %d bytes",
		id, len(id), ledger.MaxID)
}
