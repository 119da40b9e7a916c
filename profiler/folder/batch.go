package folder

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// stopPoll is how often a batch checks whether a planned stop has begun.
const stopPoll = 50 * time.Millisecond

// batch has the claimed files that wait for their turn. A planned stop waits until these files are back in the folder
// "in". The stop therefore leaves at most one file in "work", and a successor of any release delivers the files in
// order.
type batch struct {
	caller ledger.Caller
	// number identifies the batch in call.Work, which makes a planned stop wait for it.
	number uint64
	// emptied is closed when the worker takes the last file.
	emptied chan struct{}

	mu    sync.Mutex // guards files; returnBatch holds it until it has moved them
	files []unfinishedFile
}

// take removes and returns the oldest file, or nil.
func (b *batch) take() *unfinishedFile {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.files) == 0 {
		return nil
	}

	oldest := b.files[0]
	b.files = b.files[1:]
	if len(b.files) == 0 {
		close(b.emptied)
	}
	return &oldest
}

// hashes returns the hashes of the waiting files.
func (b *batch) hashes() (hashes []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, file := range b.files {
		hashes = append(hashes, file.hash)
	}
	return hashes
}

// checkTerm returns errNotMaster if the term has ended. Unlike checkMaster, it succeeds during a planned stop.
func (b *batch) checkTerm() error {
	if _, err := b.caller.Call(&call.Lease{}); err != nil {
		return errNotMaster
	}
	return nil
}

// openBatch returns an empty batch, which has to be passed to keepBatch. It fails unless the instance works as master.
func (w *worker) openBatch(ctx context.Context) (*batch, error) {
	caller, err := w.step.ForAdapter().Dial(ctx)
	if err != nil || ctx.Err() != nil {
		return nil, errNotMaster
	}

	b := &batch{caller: caller, number: call.NewNumber(), emptied: make(chan struct{})}
	if _, err := caller.Call(&call.Work{Number: b.number}); err != nil {
		return nil, errNotMaster
	}
	return b, nil
}

// keepBatch puts the files into a batch, and stores it in w.batch. It starts a goroutine that calls returnBatch when a
// stop begins, because the worker may be waiting for a handler at that time.
func (w *worker) keepBatch(ctx context.Context, b *batch, files []unfinishedFile) {
	b.files = files
	if len(files) == 0 {
		close(b.emptied)
	}
	w.batch = b

	w.watchers.Go(func() {
		defer b.caller.Post(&call.WorkEnd{Number: b.number})
		for {
			select {
			case <-b.emptied:
				return
			case <-ctx.Done():
			case <-time.After(stopPoll):
			}

			if _, err := b.caller.Call(&call.Due{Workflow: ledger.NoWorkflow}); err != nil || ctx.Err() != nil {
				w.returnBatch(b)
				return
			}
		}
	})
}

// returnBatch empties a batch, and moves its files back to the folder "in" while this instance is still master. Files
// that stay in "work" are delivered first. So to keep the order, it begins with the newest file, and stops at the first
// one that it cannot move.
func (w *worker) returnBatch(b *batch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer w.backlog.returns.Add(1)

	files := b.files
	b.files = nil
	for _, file := range slices.Backward(files) {
		if !w.keepsHash(file) || b.checkTerm() != nil {
			return
		}
		if err := w.tree.moveBack(file.place); err != nil {
			w.workflow.Log.Info("folder: a claimed file stays for the next master", "id", file.id(), "reason", err)
			return
		}
	}
}

// keepsHash reports whether a file would get the same id if it were claimed again from the folder "in". The id must not
// change, because an earlier master may have begun to deliver the file.
func (w *worker) keepsHash(file unfinishedFile) bool {
	if w.options.Marker != "" { // The claim has taken the file's marker, so it would not be claimed again.
		return false
	}
	read, err := w.tree.nextVersion(file.place, version{})
	return err == nil && read.hash == file.hash
}
