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

// batch has the claimed files that wait for their turn. A planned stop waits until they are back in the folder "in".
// So it leaves at most one file in "work", and a successor of any release keeps the order.
type batch struct {
	caller ledger.Caller
	// number identifies the batch as work that a planned stop waits for.
	number uint64
	// emptied is closed when the worker takes the last file.
	emptied chan struct{}

	mu    sync.Mutex // guards files, also while they are returned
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

// keepBatch fills a batch, and makes it the worker's. A goroutine watches for a stop, because the worker may be waiting
// for a handler then.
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

// returnBatch empties a batch, and moves its files back to the folder "in" for as long as the term lasts. It begins
// with the newest, and ends at the first one that cannot return, because the files that stay are delivered first.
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

// keepsHash reports whether a file would get the same id again in the folder "in". An earlier master may have begun it.
func (w *worker) keepsHash(file unfinishedFile) bool {
	if w.options.Marker != "" { // Its marker is gone.
		return false
	}
	read, err := w.tree.nextVersion(file.place, version{})
	return err == nil && read.hash == file.hash
}
