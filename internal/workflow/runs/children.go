package runs

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// startChild lists a run in the journal of its parent, and then starts it. In the opposite order, a takeover between
// the two writes would leave a child that a cancel of the parent does not find.
func (t *term) startChild(n flowapi.Run) error {
	key := keyOf(n)
	parent := t.starterOf(key)
	rec, err := t.newestRecord(parent)
	if rec == nil {
		return cmp.Or(err, t.store.unknownRunError(parent))
	} else if !rec.pinned() || rec.Cancelling {
		return refuse(parent, rec, "a run that has ended or is being cancelled starts no child")
	}

	if old, _ := t.newestRecord(key); old != nil && t.isObsoleteChild(old, rec, n) {
		if err := t.replaceChild(old, n, parent); err != nil {
			return err
		}
	}

	if err := t.expectChildEnd(parent, Event{Type: EventChild, Step: signalOf(key), Key: key}); err != nil {
		return err
	}
	return t.create(n, parent)
}

// isObsoleteChild reports whether the existing run old has to be replaced by the new child n. If a run is removed and
// then started again with the same id, its children get the same ids as before, so it can find a child of the removed
// run. That child is reused if it has the same input, and is done or still running without a cancel.
func (t *term) isObsoleteChild(old, parent *Record, n flowapi.Run) bool {
	if old.Created >= parent.Created {
		return false
	}

	events, _ := t.store.journal(old) // without a journal the input counts as different
	sameInput := len(events) > 0 && bytes.Equal(appendLine(nil, events[0].Value), appendLine(nil, n.Input))
	isUsable := old.State == flowapi.Done || (old.State == flowapi.Running && !old.Cancelling)
	if sameInput && isUsable {
		return false
	}

	// The two creation times may come from masters whose clocks differ. If the parent's journal lists the child, the
	// child is its own, although it looks older.
	isOwn := func(c *child) bool { return c.key == old.Message.ID && !c.mayBeObsolete }
	return !slices.ContainsFunc(t.store.children(parent), isOwn)
}

// replaceChild cancels an obsolete child, and starts n in its place. It fails until the old child has finished its
// steps and compensations.
func (t *term) replaceChild(old *Record, n flowapi.Run, parent string) error {
	key := keyOf(n)
	if old.pinned() {
		if _, err := t.cancelTree(old, false); err != nil {
			return err
		}
	}
	if old.pinned() {
		return refuse(key, old, "it is the child of a removed run, and has to finish its compensations first")
	}

	signal := signalOf(key)
	r, err := t.openRun(parent)
	if r == nil {
		return cmp.Or(err, t.store.unknownRunError(parent))
	}

	// The end of the old child may have reached the new parent. The event also lists the key for a cancel.
	r.rec.Format = formatScopes
	r.rec.Parent = true
	t.record(r, Event{Type: EventRecalled, Step: signal, Key: key})
	if r.attempt != nil {
		r.attempt.inbox.recall(signal)
	}
	if err := t.save(r); err != nil {
		return err
	}

	return t.overwrite(n, parent)
}

// expectChildEnd records that a parent awaits the end of the child e.Key. If the child has ended already, it sends that
// end again.
func (t *term) expectChildEnd(parent string, e Event) error {
	r, err := t.openRun(parent)
	if r == nil {
		return err
	}

	r.rec.Format = formatScopes
	r.rec.Parent = true
	t.record(r, e)
	if err := t.save(r); err != nil {
		return err
	}

	child, err := t.newestRecord(e.Key)
	if child == nil || child.pinned() {
		return err
	}
	if e.Type == EventRecalled && child.State != flowapi.Done { // it is about to be retried
		return nil
	}
	return t.reportEnd(child)
}

// reportEnd sends the end of a child to its parent.
func (t *term) reportEnd(child *Record) error {
	parent := t.store.parent(child)
	if child.Cancelling { // ancestors wait only for cancelled children, and a chain has thousands of ancestors
		t.wakeAncestors(parent)
	}

	end := Event{Type: EventSignal, Step: signalOf(child.Message.ID), Value: child.Result, Error: child.Message.Error}
	end.Form = child.Form
	return t.signal(parent, end)
}

// reportRemoved sends an error to the parent of a child that the cache no longer has.
func (t *term) reportRemoved(parent, child string) {
	t.wakeAncestors(parent)
	end := Event{Type: EventSignal, Step: signalOf(child), Error: "it was removed from the cache"}
	if t.signal(parent, end) != nil {
		t.parentsToCheck = append(t.parentsToCheck, parentToCheck{parent, time.Now()})
	}
}

// parentToCheck is a parent whose children have to be checked, because it may have missed the end or the removal of
// one, for example if the last master died at that moment.
type parentToCheck struct {
	key   string
	since time.Time
}

// checkParents checks for a few inherited parents whether their children still exist. It first waits for importWait,
// because an import brings the runs in any order.
func (t *term) checkParents() {
	const perTick = 20
	for range perTick {
		if len(t.parentsToCheck) == 0 || time.Since(t.parentsToCheck[0].since) < importWait {
			return
		}

		parent := t.parentsToCheck[0].key
		rec, _ := t.newestRecord(parent)
		t.parentsToCheck = t.parentsToCheck[1:]

		for _, c := range t.store.children(rec) {
			if c.ended {
				continue
			}
			if t.store.has(c.key) {
				t.reportEndOfAlias(parent, c.key)
			} else if c.isStarted { // Otherwise the parent repeats the step that starts it.
				t.reportRemoved(parent, c.key)
			}
		}
	}
}

// child is the state of a child run according to the journal of its parent.
type child struct {
	key, signal   string
	ended, failed bool
	waits         []string // the parent's waits that have received the child's error
	handled       bool     // the parent has gone on after the failure, so that a retry must not undo it

	// A child is listed before it is stored. isStarted says that the step which starts it has completed. mayBeObsolete
	// says that the key may still belong to the child of a removed run; see replaceChild.
	isStarted, mayBeObsolete bool
}

// children returns the children of a run in the order of their starts. rec may be nil.
func (s store) children(rec *Record) (all []*child) {
	if rec == nil || !rec.Parent {
		return nil
	}

	events, _ := s.journal(rec) // without its journal the run cannot go on anyway
	for _, open := range rec.Message.Open() {
		events = append(events, Event{Type: EventInDoubt, Step: open.Name, Began: rec.Began[open.Name]})
	}

	bySignal := map[string]*child{}
	failures := unhandledErrors{}
	for _, e := range events {
		if e.Type == EventCompleted {
			if c := bySignal[signalOf(rec.stepKey(e.Step))]; c != nil {
				c.isStarted = true
			}
		}

		switch c := bySignal[cmp.Or(nameOf(e.Signal), e.Step)]; {
		case c == nil && (e.Type == EventChild || e.Type == EventRecalled):
			bySignal[e.Step] = &child{key: e.Key, signal: e.Step, mayBeObsolete: e.Type == EventRecalled}
			all = append(all, bySignal[e.Step])
		case e.Type == EventChild:
			c.mayBeObsolete = false
		case c == nil: // the event concerns no child
		case e.Type == EventRecalled:
			c.ended = false
			c.failed = false
		case e.Type == EventSignal && !c.ended:
			c.ended = true
			c.failed = e.Error != ""
		case e.Signal != "" && c.failed: // the wait counts like a step that has failed
			c.waits = append(c.waits, e.Step)
			e.Type = EventError
			e.Permanent = true
		}
		failures.note(&e)
	}

	handled := func(slot string) bool {
		_, open := failures[slot]
		return !open
	}

	// The parent may never have waited for a child that failed. A retry leaves such a child alone if the parent has
	// failed, or will receive its cancel again.
	keepsCancel := KeepsCancel(events)
	needless := rec.State == flowapi.Failed || keepsCancel
	for _, c := range all {
		c.handled = slices.ContainsFunc(c.waits, handled) || (needless && len(c.waits) == 0)
	}

	// A parent that has failed at the error of one child may not have reached its waits for the others. Those with
	// order keys are retried together with that child, because a later retry would put them behind newer runs.
	hasStoppedParent := func(c *child) bool { return len(c.waits) > 0 && c.failed && !c.handled }
	if needless && !keepsCancel && slices.ContainsFunc(all, hasStoppedParent) {
		for _, c := range all {
			if c.failed && len(c.waits) == 0 && s.hasFailedInOrder(c.key) {
				c.handled = false
			}
		}
	}
	return all
}

// hasFailedInOrder reports whether the run with this key has failed, and a retry of it would resume a run with an order
// key.
func (s store) hasFailedInOrder(key string) bool {
	rec, _ := s.load(key)
	if rec == nil || rec.State != flowapi.Failed {
		return false
	}

	isOrdered := func(rec *Record) bool { return rec.OrderKey != "" }
	return isOrdered(rec) || s.findNeeded(rec, isOrdered) != ""
}

// needsNoRetry reports whether a retry of the parent leaves the child as it is. That is so for a child that has ended,
// unless it has failed, and the parent has stopped without handling that failure.
func (c *child) needsNoRetry(parent *Record) bool {
	needsRetry := c.failed && !c.handled && parent.State != flowapi.Running
	return c.mayBeObsolete || (c.ended && !needsRetry)
}

// GivenUpChild returns the id of a descendant that a run still needs and that is given up, or "".
func (e *Engine) GivenUpChild(parent *Record) string {
	return e.store.findNeeded(parent, func(rec *Record) bool { return rec.State == flowapi.GivenUp })
}

// CancelledChild returns the id of a descendant that a retry of the parent cannot resume, because it was cancelled and
// has begun its compensations. It returns "" if there is none.
func (e *Engine) CancelledChild(parent *Record) string {
	return e.store.findNeeded(parent, func(rec *Record) bool {
		events, _ := e.store.journal(rec) // a retry reports a journal that cannot be read
		return KeepsCancel(events)
	})
}

// findNeeded returns the id of the first matching descendant, or "". It skips the children that a retry of the parent
// would leave as they are.
func (s store) findNeeded(parent *Record, matches func(*Record) bool) string {
	for _, c := range s.children(parent) {
		if c.needsNoRetry(parent) {
			continue
		}

		rec, _ := s.load(c.key)
		if rec != nil && matches(rec) {
			return strings.SplitN(c.key, "/", 3)[2] // flow/WORKFLOW/ID
		}
		if id := s.findNeeded(rec, matches); id != "" {
			return id
		}
	}
	return ""
}

// retryChildren retries the children that a run still needs, and reports whether it has retried any. A retried child
// normally waits until the ancestors in the parameter waitsFor have the turn of their order keys.
func (t *term) retryChildren(parent *Record, waitsFor []string) (retried bool, _ error) {
	for _, c := range t.store.children(parent) {
		if c.needsNoRetry(parent) || !t.store.has(c.key) {
			continue
		}

		if c.failed {
			e := Event{Type: EventRecalled, Step: c.signal, Key: c.key}
			if err := t.expectChildEnd(parent.Message.ID, e); err != nil {
				return false, err
			}
		}

		did, err := t.retry(c.key, waitsFor)
		if err != nil {
			return false, err
		}
		retried = retried || did
	}
	return retried, nil
}
