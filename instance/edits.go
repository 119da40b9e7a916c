package instance

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/compare"
)

// editsPatience is how long a status waits for the files of settings and keys.
const editsPatience = 100 * time.Millisecond

// reloadRound is how long an operator may need to reload the keys on the other machines too.
const reloadRound = 10 * time.Second

// edits compares the files of settings and keys with what is in use. It does so for each status, so that the status
// right after an edit is true, and in the background, because the disk may not answer.
type edits struct {
	disk    async.Queue
	reading atomic.Bool
	result  atomic.Pointer[unloaded]
}

// unloaded describes the edits that are not in effect. It quotes nothing from the files, because any local user may
// read the status.
type unloaded struct {
	files compare.Files
	// settings and keys are sentences about the two files, or empty.
	settings, keys string
}

// Status is [Node.Status] with the advice about edits, and the comparison with the peers. The parts of the instance do
// not wait for that.
func (a api) Status() admin.Status {
	u := a.lookAtFiles()
	f := a.facts(a.view())
	f.Edits, f.KeyEdits, f.Reports = u.settings, u.keys, a.peerReports.Reports()
	f.Reports[a.id] = a.ownReport(u)
	if at := a.keysReloaded.Load(); at != nil {
		f.JustReloaded = time.Since(*at) < reloadRound
	}
	return f.Status()
}

// last returns the result of the last look at the files.
func (e *edits) last() unloaded { return *cmp.Or(e.result.Load(), &unloaded{}) }

// lookAtFiles returns the edits that wait for a restart or a reload.
func (n *Node) lookAtFiles() unloaded {
	e, hasFiles := &n.edits, n.s.File() != "" || n.s.KeyFile() != ""
	if hasFiles && e.reading.CompareAndSwap(false, true) {
		async.Within(e.disk.Post(func() {
			defer e.reading.Store(false)
			var u unloaded
			u.readSettings(n.s)
			if inUse := n.keys.Load(); inUse != nil {
				u.readKeys(n.s, *inUse)
			}
			e.result.Store(&u)
		}), editsPatience)
	}
	return e.last()
}

func (u *unloaded) readSettings(s *config.Settings) {
	switch keys, err := s.Edited(); {
	case err != nil:
		u.files = compare.Invalid
		u.settings = fmt.Sprintf("this instance could not restart, because %s has an error or cannot be read by its "+
			"user; see: interlok-ha config check %[1]s", s.File())
	case len(keys) > 0:
		u.files = compare.Edited
		u.settings = fmt.Sprintf("%s differs from the running settings; restart this instance to apply %s",
			s.File(), strings.Join(keys, ", "))
	}
}

// readKeys skips a pipe, and a file that exists only for the start.
func (u *unloaded) readKeys(s *config.Settings, inUse [][32]byte) {
	if info, err := os.Stat(s.KeyFile()); err != nil || !info.Mode().IsRegular() {
		return
	}
	switch keys, err := s.RereadKeys(); {
	case err != nil:
		u.files = compare.Invalid
		u.keys = fmt.Sprintf("this instance could neither reload nor restart, because it cannot use the keys in %s; "+
			"correct the content, owner or mode of that file", s.KeyFile())
	case !slices.Equal(cacheKeys(keys), inUse):
		u.files = cmp.Or(u.files, compare.Edited)
		u.keys = fmt.Sprintf("%s differs from the keys in use; reload or restart this instance to apply it",
			s.KeyFile())
	}
}
