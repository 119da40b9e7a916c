package runs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// A signal is a line in the journal of the run that receives it. The end of a child is a signal to its parent. A wait
// is a sleep that certain signals end early.

// inbox has the signals of a run. The n-th signal of a name is NAME#n. Duplicates are dropped here, and not when they
// are stored, so that sending a signal need not read the journal.
type inbox struct {
	signals map[string]inboxSignal
	count   map[string]int     // how many signals of each name have arrived
	seen    map[[2]string]bool // by name and key
	total   int                // how many signals have arrived
}

// inboxSignal is a signal in an inbox.
type inboxSignal struct {
	flowapi.Outcome
	place   int // its number among all signals of the run, from 1
	at      int64
	keyless bool     // whether it was sent without a key
	readers []string // the waits that it has ended in earlier attempts
}

// add stores the signal of an event, and returns it as NAME#n. It returns "" for a duplicate.
func (in *inbox) add(e Event) (signal string) {
	if in.signals == nil {
		*in = inbox{signals: map[string]inboxSignal{}, count: map[string]int{}, seen: map[[2]string]bool{}}
	}

	id := [2]string{e.Step, e.Key}
	if in.seen[id] {
		return ""
	}
	in.seen[id] = true
	in.count[e.Step]++
	in.total++

	signal = e.Step + "#" + strconv.Itoa(in.count[e.Step])
	o := flowapi.Outcome{State: flowapi.Done, Signal: signal, Result: e.Value, Error: e.Error, Call: e.Call}
	in.signals[signal] = inboxSignal{Outcome: o, place: in.total, at: e.At, keyless: e.isKeyless()}
	return signal
}

// noteReader records that a signal has ended the wait with the given slot.
func (in *inbox) noteReader(signal, slot string) {
	if l, ok := in.signals[signal]; ok {
		l.readers = append(l.readers, slot)
		in.signals[signal] = l
	}
}

// recall removes the signal that reported a child's end, and returns the waits that have received that signal.
func (in *inbox) recall(name string) []string {
	readers := in.signals[name+"#1"].readers
	delete(in.signals, name+"#1")
	delete(in.count, name)
	delete(in.seen, [2]string{name, ""})
	return readers
}

// firstSignalFor returns the first signal that ends the wait s, or "". A signal counts only if it arrived before the
// wait began, or by the wait's deadline. So the result does not depend on how late the run resumes.
func (in *inbox) firstSignalFor(s *step) string {
	var first inboxSignal
	for _, name := range s.signals {
		l, ok := in.signals[name]
		inTime := l.place <= s.earlierSignals || l.at <= s.due
		isFirst := first.place == 0 || l.place < first.place
		if ok && inTime && isFirst {
			first = l
		}
	}
	return first.Signal
}

// readyAt returns the time at which a waiting step can go on, unless a further signal arrives. If the step can go on
// now, the result is 1, a time in the past.
func (a *attempt) readyAt(s *step) int64 {
	if a.inbox.firstSignalFor(s) != "" || a.mustRaiseCancel(s) {
		return 1
	}
	return s.due
}

// wakeBranches sends the program a TaskWake for each parked step that can go on.
func (a *attempt) wakeBranches(now int64) {
	for slot, s := range a.steps {
		if s.parked && !s.woken && a.readyAt(s) <= now {
			s.woken = true
			a.worker.post(flowapi.Task{Type: flowapi.TaskWake, Attempt: a.id, Step: slot})
		}
	}
}

// signalWaitMs returns how long an attempt may wait in memory for a signal before it is suspended. A suspended run has
// to replay its journal, so without this wait, a loop over n quick children would be replayed n times. The time is 1 ms
// for each 100 bytes in the journal's pages, up to maxWaitInMemory. It is 0 if another run needs the slot.
func (a *attempt) signalWaitMs(s *step) (ms int64) {
	if len(s.signals) == 0 || a.run.queue.len() > 0 {
		return 0
	}
	return min(int64(a.run.rec.Paged/100), maxWaitInMemory.Milliseconds())
}

// suspendIdle suspends an attempt in which every branch is waiting. The next attempt is due when the first of them can
// go on.
func (t *term) suspendIdle(a *attempt) {
	for _, s := range a.steps {
		if at := a.readyAt(s); s.parked {
			a.wake = min(cmp.Or(a.wake, at), at)
			a.run.rec.Listens = a.run.rec.Listens || len(s.signals) > 0
		}
	}
	t.suspend(a)
}

// Send stores a signal on the master, whichever instance that is, and returns once it is committed.
func (e *Engine) Send(ctx context.Context, s flowapi.Signal) error {
	return e.commitOnMaster(ctx, request{Send: &s})
}

// send stores a user's signal in the journal of its run. A run that has ended refuses it, unless it has received the
// same signal before.
func (t *term) send(s flowapi.Signal) error {
	key := keyOf(flowapi.Run{Workflow: s.Workflow, ID: s.ID})
	rec, err := t.store.load(key)
	switch {
	case rec == nil:
		return cmp.Or(err, t.store.unknownRunError(key))
	case rec.pinned() && rec.Paged > maxJournal/2: // a sender must not get the run given up
		return apierror.New(admin.KindFull,
			fmt.Sprintf("the journal of %q has more than %d bytes, and accepts no further signal", key, maxJournal/2),
			"send smaller values, or split the work into several runs")
	case rec.pinned():
		if err := flowapi.CheckDepth("the signal", s.Value); err != nil {
			return apierror.New(admin.KindTooLarge, err.Error(), "")
		}

		e := Event{Type: EventSignal, Step: s.Name, Key: s.Key, Value: s.Value}
		e.Form = s.Form
		e.Keyed = looksLikeUnmarkedKey(s.Key)
		return t.signal(key, e)
	}

	events, _ := t.store.journal(rec)
	if slices.ContainsFunc(events, func(e Event) bool { return e.Step == s.Name && e.Key == s.Key }) {
		return nil // the sender has missed the answer, and the signal may be what has ended the run
	}

	if rec.State == flowapi.Failed {
		return apierror.New(admin.KindUnknown,
			fmt.Sprintf("the run %q has ended with an error, and takes no signal", key),
			t.cfg.Target.Sprintf("resume it with %s, and send the signal again", shell.Interlok("messages retry")))
	}
	return apierror.New(admin.KindUnknown, fmt.Sprintf("the run %q has ended, and takes no signal", key), "")
}

// signal adds an event to a run, and wakes the run. A run that has failed receives it too, because it can be retried.
func (t *term) signal(key string, e Event) error {
	r, err := t.openRun(key)
	if r == nil || r.rec.State == flowapi.Done {
		return err
	}

	r.rec.Format = formatScopes
	e.Instance = t.cfg.Instance
	t.record(r, e)

	if a := r.attempt; a != nil {
		e.At = r.rec.Message.Updated
		a.inbox.add(e)
		a.wakeBranches(e.At)
		if r.rec.Listens { // the attempt is about to suspend itself for this signal
			a.wake = 1
		}
	} else if r.rec.Listens && !r.ended {
		t.wake(r)
	}
	return t.save(r)
}

// wake ends the pause of a run that has no attempt, and whose record is loaded.
func (t *term) wake(r *run) {
	r.rec.Wake = 1 // a time in the past
	if t.asleep.remove(r) {
		t.enqueue(r, true, 0)
	}
	if r.isBehind() { // A run from an import or a split can have begun its pause before it came to be behind.
		r.wake = 1
	}
}
