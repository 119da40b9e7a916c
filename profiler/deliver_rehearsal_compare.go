package profiler

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file compares the last run of a rehearsal with the earlier ones. It only warns, because a correct handler can
// cause each of these differences too.

// runHistory is what each run of a handler passes on to the next one. The mutex of the run's attempt guards it.
type runHistory struct {
	// postponed has the calls at which a run was interrupted, and which no later run has made.
	postponed []effectName
	// leastEffect is the name that sorts first among the effects called. It distinguishes the handlers of a workflow,
	// even if the order of their effects varies.
	leastEffect string
	// previous is how the run before has ended. It is nil if that run was interrupted.
	previous *runEnd
}

// noteCall records that the handler makes a call outside of other effects.
func (h *runHistory) noteCall(n effectName) {
	if h.leastEffect == "" || n.name < h.leastEffect {
		h.leastEffect = n.name
	}
	h.postponed = slices.DeleteFunc(h.postponed, func(other effectName) bool { return other == n })
}

// postpone records that an interruption has refused a call.
func (h *runHistory) postpone(n effectName) { h.postponed = append(h.postponed, n) }

// runEnd describes a run that has reached the end of the handler.
type runEnd struct {
	err   error
	reply delivery.Reply
	// eachText is the text of the error that Each has returned, if it has returned one.
	eachText string
	// place is the run's last new work, as in rehearsal.place.
	place string
}

// rehearseCall records a call outside of other effects, and interrupts the run at it if that is due. The caller holds
// a.mu.
func (a *attempt) rehearseCall(n effectName) {
	if a.rehearsal == nil || a.gate.whyRefused() != nil {
		return
	}

	a.rehearsal.history.noteCall(n)
	if a.interruptIfDue(0) && !a.effects.hasOutcome(n) {
		a.rehearsal.history.postpone(n)
	}
}

// historyAfter returns the history for the run after this one, whose handler has returned result.
func (a *attempt) historyAfter(result error) runHistory {
	var end *runEnd
	if !a.isInterrupted() {
		end = a.endOfRun(result)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	h := a.rehearsal.history
	return runHistory{postponed: slices.Clone(h.postponed), leastEffect: h.leastEffect, previous: end}
}

// endOfRun describes this run, whose handler has returned result.
func (a *attempt) endOfRun(result error) *runEnd {
	end := &runEnd{err: result}
	if result == nil {
		end.err = a.ignoredEachError()
	}

	if a.exchange != nil {
		end.reply = a.exchange.Reply
		if whole := a.exchange.WholeReply; whole != nil && outcomeOf(result) != call.Failed {
			end.reply = whole(end.reply)
		}
		end.reply.Body = bytes.Clone(end.reply.Body) // The adapter may reuse its buffer in the next run.
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	end.place = a.rehearsal.place
	if err := a.eaches.failure(); err != nil {
		end.eachText = textOf(err)
	}
	return end
}

// compareRuns warns of the differences between the earlier runs and this last one, whose handler has returned result.
func (a *attempt) compareRuns(result error) {
	if a.whyRefused() != nil || a.Err() != nil { // A run that was cut off says nothing about its handler.
		return
	}

	a.mu.Lock()
	h := a.rehearsal.history
	h.postponed = slices.Clone(h.postponed)
	a.mu.Unlock()

	// A handler may rightly give up its remaining effects if new work fails. But if stored outcomes alone lead to a
	// permanent error, a call that it drops is lost too, and that is typically a refund.
	end := a.endOfRun(result)
	failsWithoutNewWork := IsPermanent(end.err) && end.place == "" && h.previous == nil
	if end.err == nil || failsWithoutNewWork {
		a.warnOfDroppedCalls(h.postponed)
	}

	if h.previous == nil {
		return
	}
	if d, differs := differenceOfEnds(h.previous, end); differs {
		a.warnOnceInRehearsal(d.subject, h.leastEffect, fmt.Sprintf("%s differs in a replay %s: it was %s, and is "+
			"now %s; unless that is harmless, like a duration, compute what it depends on inside an effect, and "+
			"return that as the effect's result", d.subject, h.previous.place, d.before, d.after))
	}
}

func (a *attempt) warnOfDroppedCalls(calls []effectName) {
	unread := a.unreadEffect()
	for _, dropped := range calls {
		if dropped.name == unread { // The effect has run with another id, which has its own warning.
			continue
		}

		a.warnOnceInRehearsal("dropped", dropped.name, fmt.Sprintf("the handler was interrupted at the effect %q, "+
			"and has never called it again, so a takeover would lose that work; decide on the call and its id only "+
			"from the message and the results of effects, and not from a variable that an effect sets. A handler "+
			"that asks its receiver before it writes may rightly skip the call", dropped.name))
	}
}

// differenceOfEnds returns the first difference between the ends of two runs, the first of which has a final outcome.
func differenceOfEnds(before, after *runEnd) (_ difference, differs bool) {
	if outcomeOf(before.err) != outcomeOf(after.err) {
		return difference{"the outcome", describeOutcome(before.err), describeOutcome(after.err)}, true
	}
	if d, differs := differenceOfReplies(before.reply, after.reply); differs {
		return d, true
	}

	// Parallel effects may join their errors in any order.
	oldText := before.handlerText()
	text := after.handlerText()
	if isPermutation(oldText, text) {
		return difference{}, false
	}
	return differenceOfBytes("the permanent error", oldText, text)
}

// handlerText returns the text of the run's error without what Each has worded, which depends on the timing of parts.
func (e *runEnd) handlerText() []byte {
	if e.err == nil || e.eachText == "" {
		return []byte(failureText(e.err))
	}
	return []byte(record.Cut(strings.ReplaceAll(textOf(e.err), e.eachText, "the error of Each"), ledger.MaxError))
}

func describeOutcome(err error) string {
	switch outcomeOf(err) {
	case call.Completed:
		return "a success"
	case call.Permanent:
		return fmt.Sprintf("the permanent error %.200q", textOf(err))
	}
	return fmt.Sprintf("the error %.200q", textOf(err))
}
