package events

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// LossRecord keeps the last loss of cache entries until an operator acknowledges it. It is a file with one
// sentence in the state directory, so that neither a hand-over nor a restart hides the loss.
type LossRecord struct {
	path string
	disk async.Queue // changes the file in the background, because the disk may not answer
	text atomic.Pointer[string]
}

// diskPatience is how long Clear waits for the disk.
const diskPatience = 5 * time.Second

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

// SetOnce is like Set for a loss that each start finds again. It does nothing if its last call had the same text, even
// in an earlier process, so that an acknowledgement lasts. It reads the disk.
func (r *LossRecord) SetOnce(text string) {
	last := r.path + ".last"
	if b, _, err := smallfile.Read(last); err == nil && string(b) == text {
		return
	}
	r.Set(text)
	// If this write fails, the next start reports the loss again.
	r.disk.Post(func() { _ = os.WriteFile(last, []byte(text), 0o600) })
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
	if !async.Within(removed, diskPatience) {
		return errors.New("cannot remove " + r.path + ": the disk does not answer")
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.text.CompareAndSwap(seen, new(""))
	return nil
}
