package runs

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// Without a quorum, both sides of a split can have worked on one run. The other side's version replaces the master's if
// it has all the progress of that one, and more. See PROTOCOL.md §10.4.

// runOwner is the [cachetypes.Owner] of the runs.
type runOwner struct{ *Engine }

// version is a run as one side of a split has it.
type version struct {
	*Record
	side   cachetypes.Side
	events []Event
}

// storeOf returns a store that reads one side. The run has the empty key in it.
func storeOf(side cachetypes.Side) store {
	return store{get: func(key string) (codec.Envelope, bool) {
		value := side.Value
		if key != "" {
			value = side.Part(key)
		}
		envelope, err := codec.Decode(bytes.Clone(value))
		return envelope, err == nil
	}}
}

// readVersion returns nil unless a side has the run with its whole journal.
func readVersion(side cachetypes.Side) *version {
	s := storeOf(side)
	rec, _ := s.load("")
	if rec == nil {
		return nil
	}
	events, err := s.journal(rec)
	if err != nil || len(events) == 0 {
		return nil
	}
	return &version{rec, side, events}
}

// isProgress reports whether an event must not be lost. A mere attempt is no progress, and neither is a failure that
// will be retried.
func (e *Event) isProgress() bool {
	switch e.Type {
	case EventStarted, EventAttempt, EventSleep, EventSuspended, EventInterrupted, EventInDoubt, flowapi.GivenUp:
		return false
	}
	return e.Type != EventError || e.Permanent
}

// progress returns a text for each event that is progress. Times are left out, so that the same outcome on both sides
// counts as one.
func (v *version) progress() map[string]bool {
	all := map[string]bool{}
	var signals inbox
	keys := map[string]string{} // the key of each signal, by NAME#n
	retries := 0

	for _, e := range v.events {
		round := 0 // A retry withdraws failures and cancels, so that they can happen again.
		switch e.Type {
		case EventSignal:
			keys[signals.add(e)] = e.Key
		case EventRecalled:
			signals.recall(e.Step)
		case EventRetried:
			retries++
			round = retries
		case EventError, EventCancelling, flowapi.Cancelled, flowapi.Failed:
			round = retries
		}

		if e.Signal != "" {
			e.Key = keys[e.Signal]
		}
		if e.isProgress() {
			all[fmt.Sprintf("%d %q", round, []string{e.Type, e.Step, e.Key, e.Signal, e.Error, string(e.Value)})] = true
		}
	}
	return all
}

// hasAll reports whether the first set contains the second.
func hasAll(set, subset map[string]bool) bool {
	for item := range subset {
		if !set[item] {
			return false
		}
	}
	return true
}

// addDoubtsOf records the steps as in doubt that other has begun, and that v does not know. It reports whether there
// are any.
func (v *version) addDoubtsOf(other *version) bool {
	known := map[string]bool{}
	for _, e := range v.events {
		known[e.Step] = true
	}
	for _, open := range v.Message.Open() {
		known[open.Name] = true
	}

	size := len(v.tail)
	for _, e := range append(Unsettled(other.events), other.takeOpenSteps()...) {
		if !known[e.Step] {
			v.add(Event{Type: EventInDoubt, Step: e.Step, Began: e.Began, Ended: e.Ended, Call: e.Call})
		}
	}
	return len(v.tail) > size
}

// verdict returns the verdict that stores v with all its pages.
func (v *version) verdict() *cachetypes.Verdict {
	result := new(cachetypes.Verdict)
	s := store{put: func(_ context.Context, key string, value []byte, inFlight bool) (cachetypes.Pos, error) {
		result.Writes = append(result.Writes, cachetypes.Write{Key: key, Value: bytes.Clone(value), InFlight: inFlight})
		return cachetypes.Pos{}, nil
	}}

	for n := 1; n <= v.Pages; n++ {
		page, _ := codec.Decode(v.side.Part(pageKey(v.Message.ID, n))) // readVersion has decoded it before.
		page.State = 0
		_, _ = s.write(page, v.pinned())
	}
	if _, err := s.save(v.Record); err != nil {
		return &cachetypes.Verdict{IsLost: true}
	}
	return result
}

// Compare implements [cachetypes.Owner].
func (runOwner) Compare(ours, theirs cachetypes.Side) *cachetypes.Verdict {
	ownEnvelope, _ := codec.Decode(ours.Value)
	otherEnvelope, _ := codec.Decode(theirs.Value)
	switch {
	case otherEnvelope.Kind() != record.Run, ours.IsArchived && otherEnvelope.State == codec.Done:
		return nil
	case ownEnvelope.State == codec.Done:
		return compareWithDone(ours, theirs)
	}

	// The master has revived the pages of such a run before, unless they did not fit.
	if ours.IsMissing {
		if readVersion(cachetypes.Side{Value: theirs.Value, Part: ours.Part}) == nil {
			return &cachetypes.Verdict{IsLost: true}
		}
		return nil
	}

	own := readVersion(ours)
	other := readVersion(theirs)
	if other != nil && ours.IsArchived && len(other.progress()) == 0 {
		return nil
	}

	// A master has died between the other side's pages and their record, so its own version can never go on. It is
	// replaced, and counts as a loss because the two can no longer be compared.
	if own == nil && other != nil {
		if rec, _ := storeOf(ours).load(""); rec != nil && rec.pinned() {
			verdict := other.replace(rec)
			verdict.IsLost = true
			return verdict
		}
	}
	if own == nil || other == nil {
		return &cachetypes.Verdict{IsLost: true}
	}

	// Both sides may have started the run. But if one has removed it and begun again, the two have nothing in common.
	isBegunAgain := ours.WasRemoved || (ours.IsUnchanged && own.Created != other.Created)
	isSame := own.OrderKey == other.OrderKey && bytes.Equal(own.events[0].Value, other.events[0].Value)
	ownProgress := own.progress()
	otherProgress := other.progress()
	if !isSame || isBegunAgain {
		return &cachetypes.Verdict{IsLost: !isSame || !ours.WasRemoved || len(otherProgress) > 0}
	}

	lacksProgress := !hasAll(ownProgress, otherProgress)
	if lacksProgress && hasAll(otherProgress, ownProgress) {
		other.addRepeatsOf(own)
		other.addDoubtsOf(own)
		return other.replace(own.Record)
	}

	hasRepeats := own.addRepeatsOf(other)
	hasDoubts := !lacksProgress && own.addDoubtsOf(other)
	return own.keep(hasRepeats || hasDoubts, lacksProgress)
}

// compareWithDone compares the master's run, which is done, with another version. The run stays done, but the operator
// has to learn which steps both masters have run, and whether the other one has cancelled the run or seen it fail.
func compareWithDone(ours, theirs cachetypes.Side) *cachetypes.Verdict {
	if ours.IsUnchanged || ours.WasRemoved {
		return nil
	}

	own := readVersion(ours)
	other := readVersion(theirs)
	if own == nil || other == nil {
		rec, _ := storeOf(theirs).load("")
		if rec != nil && (rec.State == flowapi.Cancelled || rec.State == flowapi.Failed) {
			return &cachetypes.Verdict{IsLost: true}
		}
		return nil
	}
	return own.keep(own.addRepeatsOf(other), !hasAll(own.setbacks(), other.setbacks()))
}

// setbacks returns a text for each cancel and each permanent failure. Only those lead to a compensation.
func (v *version) setbacks() map[string]bool {
	all := map[string]bool{}
	for _, e := range v.events {
		if e.Permanent || slices.Contains([]string{EventCancelling, flowapi.Cancelled, flowapi.Failed}, e.Type) {
			all[e.Type+" "+e.Step] = true
		}
	}
	return all
}

// keep returns the verdict by which the master's version v stays.
func (v *version) keep(isChanged, isLost bool) *cachetypes.Verdict {
	verdict := new(cachetypes.Verdict)
	if isChanged {
		verdict = v.verdict()
	}
	verdict.IsLost = verdict.IsLost || isLost
	return verdict
}

// replace returns the verdict that stores v instead of the master's record. The run keeps its place in the master's
// lane, so it takes the turn from no other.
func (v *version) replace(own *Record) *cachetypes.Verdict {
	lacksTurn := v.OrderKey != "" && (own.Behind || !own.pinned())
	v.Behind = len(v.WaitsFor) > 0 || lacksTurn
	if own.pinned() {
		v.Place = own.Place
	}
	v.Unsure = 0
	return v.verdict()
}

// isContested reports whether a run may begin no attempt and no step, because another version of it has arrived.
func (t *term) isContested(r *run) bool { return t.amender.IsContested(r.key) }

// WhileIdle implements [cachetypes.Owner].
func (e runOwner) WhileIdle(key string, settle func() bool) {
	e.opening.Lock()
	defer e.opening.Unlock()

	t := e.term.Load()
	if t == nil || t.ctx.Err() != nil { // The next term reads the result from the cache.
		settle()
		return
	}
	if !t.knowsAllRuns() {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.find(key)
	if r != nil && !t.prepareToSettle(r) {
		return
	}
	if t.checkNoLateStep(key) != nil || !settle() {
		return
	}

	if r != nil {
		t.reload(r)
	}
	t.passTurns()
}

// reload replaces what the term knows of an idle run, because the cache has another version of it now.
func (t *term) reload(old *run) {
	if rec, _ := t.store.load(old.key); rec == nil || !rec.pinned() {
		t.adoptEnd(old)
		return
	}

	// The queues skip a run that has ended.
	hasWaiters := !old.ended
	old.ended = true
	old.span.end("the run has gone on at another master")
	t.drop(old.key)
	t.adoptAll([]string{old.key})

	r := t.runs[old.key]
	if r != nil && hasWaiters && !r.ended {
		r.end = old.end
	} else if hasWaiters && old.end != nil {
		old.end.outcome = flowapi.Outcome{State: flowapi.GivenUp}
		close(old.end.committed)
	}
}

// prepareToSettle stores the latest state of an idle run, and reports whether another version may now replace it.
func (t *term) prepareToSettle(r *run) bool {
	if r.attempt != nil || t.save(r) != nil {
		return false
	}
	return !r.ended || r.isGivenUp()
}
