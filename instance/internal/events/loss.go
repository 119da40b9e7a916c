package events

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// LossRecord keeps the last loss of cache entries until an operator acknowledges it. It is a file with one
// sentence in the state directory, so that neither a handover nor a restart hides the loss.
type LossRecord struct {
	path string
	disk async.Queue // changes the file in the background, because the disk may hang
	text atomic.Pointer[string]
}

// diskTimeout is how long Clear waits for the disk.
const diskTimeout = 5 * time.Second

// OpenLossRecord returns the record in the file at path.
func OpenLossRecord(path string) *LossRecord {
	r := &LossRecord{path: path}
	text := ""
	if b, _, err := smallfile.Read(r.path); err == nil { // a power cut can leave the file empty
		text = cmp.Or(strings.TrimSpace(string(b)), "entries were lost with an earlier master")
	}
	r.text.Store(&text)
	return r
}

// Text returns the sentence about the loss, or "" if none waits for an acknowledgement.
func (r *LossRecord) Text() string { return *r.text.Load() }

// Set records a loss. It does not block. If the file cannot be written, the record lasts until the next restart.
func (r *LossRecord) Set(text string) {
	r.text.Store(&text)
	r.disk.Post(func() { _ = os.WriteFile(r.path, []byte(text+"\n"), 0o600) })
}

// SetOnce is like Set, for a loss that is found again at each start, but should be reported only once. Each of findings
// is one line that identifies a part of the loss, such as a directory.
//
// If the last loss that SetOnce recorded had all these findings, even in an earlier process, it does nothing and
// returns false. So an acknowledgement stays valid while the operator removes one part after the other. SetOnce reads
// from the disk.
func (r *LossRecord) SetOnce(text string, findings []string) bool {
	last := r.path + ".last"
	b, _, _ := smallfile.Read(last) // without the file, every finding is new
	known := strings.Split(string(b), "\n")
	if !slices.ContainsFunc(findings, func(f string) bool { return !slices.Contains(known, f) }) {
		return false
	}

	r.Set(text)
	// If this write fails, the next start reports the loss again.
	r.disk.Post(func() { _ = os.WriteFile(last, []byte(strings.Join(findings, "\n")), 0o600) })
	return true
}

// Clear removes the record. A loss that is recorded meanwhile stays.
func (r *LossRecord) Clear() error {
	seen := r.text.Load()
	if *seen == "" {
		return nil
	}

	var err error
	removed := r.disk.Post(func() {
		if r.text.Load() == seen {
			err = os.Remove(r.path)
		}
	})

	if !async.Within(removed, diskTimeout) {
		return errors.New("cannot remove " + r.path + ": the disk does not answer")
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	r.text.CompareAndSwap(seen, new(""))
	return nil
}
