package profiler

import (
	"context"
	"errors"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/failure"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// partTry is one try of a part of Each. The part's effect and the effects inside it refer to it.
type partTry struct {
	*item
	// outputs concerns the files that the part writes.
	outputs delivery.Outputs
	// late records an effect that is called after the part's function has returned.
	late lateEffect

	// The mutex of the attempt guards the fields below.

	// inner names the effects that the part's function has called, and running counts those that have not returned.
	inner   []effectName
	running int
	// ended says that the part's function has returned.
	ended bool
}

var errPartUnfinished = errors.New("the part returned while an effect was running; wait for its goroutine")

// partAround returns the part of this attempt to which ctx belongs, or nil.
func (a *attempt) partAround(ctx context.Context) *partTry {
	if e := a.effectIn(ctx); e != nil {
		return e.part
	}
	return nil
}

// tryPart implements partOwner.
func (a *attempt) tryPart(ctx context.Context, it *item, fn func(ctx context.Context, key string) error) error {
	e := &effect{effectName: effectName{name: it.name, id: it.id()}, attempt: a, part: &partTry{item: it}}

	a.mu.Lock()
	rejection := a.effects.outcome(e.effectName).Error
	awaitsUndo := a.undos.awaitsCall()
	hasEnded := a.gate.handlerHasReturned()
	a.mu.Unlock()

	switch {
	case hasEnded:
		a.refuse(errUnfinished)
		return errUnfinished
	case rejection != "":
		return Permanent(failure.Stored(rejection))
	case awaitsUndo:
		a.noteAbandoned(it.name)
		return Permanent(errAbandoned)
	}

	err := e.run(ctx, func(ctx context.Context, key string) error { return e.closePart(fn(ctx, key)) })
	a.forgetTry(e.part, err == nil)
	if err == nil {
		a.noteDone(&e.part.late)
	}
	return err
}

// closePart waits for the effects inside a part whose function has returned err, and returns the part's outcome. A done
// part leaves no entry that could note missing work, so it fails if such work is known.
func (e *effect) closePart(err error) error {
	a := e.attempt
	a.mu.Lock()
	e.part.ended = true
	unfinished := e.part.running > 0
	for e.part.running > 0 {
		a.idle.Wait()
	}
	a.mu.Unlock()

	switch {
	case err != nil:
		return err
	case unfinished:
		return errPartUnfinished
	}

	// Another try could add to a fallback, so the part waits for an operator.
	p, isMissing := a.unfinishedInside(e)
	switch {
	case !isMissing:
		return nil
	case p.isMessage:
		inner := fmt.Sprintf(", %.64q of the workflow %.64q", p.id, p.name)
		return Permanent(errors.New(codec.Word(record.IncompletePart, inner)))
	}
	return Permanent(errors.New(codec.Word(record.IncompletePart, fmt.Sprintf(" in its effect %.64q", p.name))))
}

// giveUpIfPartIncomplete returns the error of Each for the handler. If a part is rejected although its work has
// happened, the error is not permanent, and nothing further begins, because the handler would undo that work.
func (a *attempt) giveUpIfPartIncomplete(err error) error {
	if !IsPermanent(err) || !codec.NamesIncompletePart(textOf(err)) {
		return err
	}

	err = errors.New(textOf(err))
	a.mu.Lock()
	defer a.mu.Unlock()
	a.gate.giveUp(err)
	return err
}

// forgetTry lets the next try of a part call its effects again. If the part is done, it also forgets their outcomes.
func (a *attempt) forgetTry(try *partTry, isDone bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, n := range try.inner {
		a.effects.forgetCall(n)
		a.failed.forget(subtask{name: n.name, id: n.id})
	}
	if isDone {
		a.effects.forgetUnder(try.innerPrefix())
	}
}

// forgetEffects drops the outcomes of the effects inside the part of a corrected item, so that they run again.
func (a *attempt) forgetEffects(it *item) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.effects.forgetUnder(it.innerPrefix())
}

// roomOf implements partOwner.
func (a *attempt) roomOf(it *item) (entries, bytes int) {
	a.mu.Lock()
	defer a.mu.Unlock()

	entries, bytes = a.effects.sizeUnder(it.innerPrefix())
	rejection := a.effects.outcome(effectName{name: it.name, id: it.id()}).Error
	return entries + 1, bytes + len(rejection)
}

// keylessPartKey is the key under which the context of a part of a keyless request has the item's innerPrefix.
type keylessPartKey struct{}

// tryPart implements partOwner. The effects inside the part run again in each try, with their former keys.
func (k *keyless) tryPart(ctx context.Context, it *item, fn func(ctx context.Context, key string) error) error {
	key := k.beginEffect(ctx, it.name, it.id())
	outer, _ := ctx.Value(keylessPartKey{}).(string)
	ctx = context.WithValue(ctx, keylessPartKey{}, outer+it.innerPrefix())
	return delivery.AwaitSends(ctx, func(ctx context.Context) error { return fn(ctx, key) })
}

// roomOf implements partOwner, so that a request stops after as many rejections without a key as with one.
func (*keyless) roomOf(*item) (entries, bytes int) { return 1, 0 }

// whyRefused implements partOwner. The effects of a keyless request need no permission.
func (*keyless) whyRefused() error { return nil }
