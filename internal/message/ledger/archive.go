package ledger

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A store that evicts records keeps a summary of each in an archive, for seven days or the time of profiler.Remember. A
// record always has precedence over the archive.

// Archive is implemented by a [Store] that evicts records, and keeps a summary of each so that a repeated delivery is
// still recognised. The ledger holds the store's lock during each call.
type Archive interface {
	// Promise records for how long a workflow is to be remembered; see [archive.Store].
	Promise(workflow string, d time.Duration, ended int) error
	// Archived returns one record for each workflow that has archived a message with this id and stamp. Its key is the
	// id. The stamp and the fingerprint are those of the present delivery, and may be empty.
	Archived(id, stamp, fingerprint string) []record.Record
	// Unarchive removes a workflow's messages with this id from the archive, and waits for nothing.
	Unarchive(workflow, id string) error
}

// promiseToRemember makes the archive recognise the ended messages of a workflow for the duration d, which the program
// has set with profiler.Remember. ended is 1 if a message has just ended, and otherwise 0. If d has no effect, the
// result is the reason, and otherwise it is "".
func (l *Ledger) promiseToRemember(workflow string, d time.Duration, ended int) (ignored string) {
	switch {
	case d == 0 || l.archive == nil:
		return ""
	case d < archive.MinTime:
		return "its time is less than a second"
	}
	if err := l.archive.Promise(workflow, d, ended); err != nil {
		return err.Error()
	}
	return ""
}

// promiseAtEnd declares to the archive again for how long the workflow's messages are to be remembered
// (profiler.Remember). It is called when a delivery ends, because that duration counts from the end.
func (l *Ledger) promiseAtEnd(r *reservation) {
	// The archive counts the ended messages to forecast its size. A message that waits for a retry has not ended.
	endedMessages := 0
	if r.Stage() == record.StageDone || r.Stage().IsFinal() {
		endedMessages = 1
	}

	// The result says why the duration has no effect. The program has received that reason in the answer to call.Begin.
	_ = l.promiseToRemember(r.Workflow, r.remember, endedMessages)
}

// renewPromise declares to the archive again for how long a workflow's messages are to be remembered
// (profiler.Remember). It is for a message that ends outside a delivery, as with an operator's cancel.
func (l *Ledger) renewPromise(workflow string) {
	if l.archive != nil {
		_ = l.archive.Promise(workflow, 0, 0) // it fails only if the workflow has no such time
	}
}

// loadFromArchive looks in the archive for a message that seems new, because its record may have been evicted. If the
// message is there, the archived record replaces r.
func (l *Ledger) loadFromArchive(r *record.Record, c *call.Begin) (found bool) {
	if r.Stage() != record.StageNew || l.archive == nil {
		return false
	}

	for _, old := range l.archive.Archived(c.Message, c.Stamp, c.Fingerprint) {
		if old.Workflow == c.Workflow {
			old.Key = r.Key
			old.ID = c.Message
			*r = old
			return true
		}
	}
	return false
}

func (l *Ledger) unarchive(r *record.Record) error {
	if l.archive == nil {
		return nil
	}
	return l.archive.Unarchive(r.Workflow, r.ID)
}

// Archived returns the messages that exist only in the archive. key is an id, or what [codec.SecondKey] returns. An
// empty workflow stands for all workflows.
func (l *Ledger) Archived(workflow, key string) []record.Record {
	if l == nil || l.archive == nil {
		return nil
	}

	l.store.Lock()
	defer l.store.Unlock()
	all := l.onlyArchived(workflow, key)
	if len(all) > 0 {
		return all
	}

	// No message has the whole key as its id, so read the key as "ID (WORKFLOW)".
	for name, id := range codec.SplitSecondKey(key, MaxID) {
		if workflow == "" || workflow == name {
			all = append(all, l.onlyArchived(name, id)...)
		}
	}
	return all
}

// onlyArchived returns the archived messages with this id that have no record in the store. An empty workflow stands
// for all workflows.
func (l *Ledger) onlyArchived(workflow, id string) []record.Record {
	return slices.DeleteFunc(l.archive.Archived(id, "", ""), func(r record.Record) bool {
		stored, _ := l.find(r.Workflow, id) // an error means that the message has no record
		return stored.Stage() != record.StageNew || (workflow != "" && workflow != r.Workflow)
	})
}

// Restore stores an archived message as a record again, so that an operator can change it, and returns its key.
func (l *Ledger) Restore(workflow, id string) (key string, _ error) {
	l.store.Lock()
	defer l.store.Unlock()

	r, err := l.find(workflow, id)
	if err != nil {
		return r.Key, err
	}

	found := l.loadFromArchive(&r, &call.Begin{Workflow: workflow, Message: id})
	if !found {
		return r.Key, nil
	}
	if r.Stage() == record.StageDone {
		return r.Key, ErrDone
	}
	return r.Key, l.store.Save(&r)
}
