package instance

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
)

// editsPatience is how long a status waits for the file of the settings.
const editsPatience = 100 * time.Millisecond

// edits compares the file of the settings with the running ones. It does so for each status, so that the status right
// after an edit is true, and in the background, because the disk may not answer.
type edits struct {
	disk    async.Queue
	reading atomic.Bool
	text    atomic.Pointer[string] // the result of the last comparison
}

// Status is [Node.Status] with the advice about edits. The parts of the instance do not wait for that.
func (a api) Status() admin.Status {
	edits := a.edits.look(a.s)
	f := a.facts(a.view())
	f.Edits = edits
	return f.Status()
}

// look returns a sentence about the settings that wait for a restart, or "".
func (e *edits) look(s *config.Settings) string {
	if s.File() != "" && e.reading.CompareAndSwap(false, true) {
		async.Within(e.disk.Post(func() {
			defer e.reading.Store(false)
			e.text.Store(new(describeEdits(s)))
		}), editsPatience)
	}
	return *cmp.Or(e.text.Load(), new(""))
}

// describeEdits quotes nothing from the file, because any local user may read the status.
func describeEdits(s *config.Settings) string {
	switch keys, err := s.Edited(); {
	case err != nil:
		return fmt.Sprintf("this instance could not restart, because %s has an error or cannot be read by its user; "+
			"see: interlok-ha config check %[1]s", s.File())
	case len(keys) > 0:
		return fmt.Sprintf("%s differs from the running settings; restart this instance to apply %s",
			s.File(), strings.Join(keys, ", "))
	}
	return ""
}
