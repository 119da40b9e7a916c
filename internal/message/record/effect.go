package record

import (
	"crypto/sha256"
	"slices"
	"strconv"
	"uuid"
)

// Effect is an effect that has begun.
type Effect struct {
	Name, ID string
	// Part is the part of profiler.Each that the effect is, or inside which it runs. It is zero for any other effect.
	Part Part
	// Order is the place of the effect among the effects, undos and checkpoints of its message. It has gaps.
	Order  int
	State  EffectState
	Tries  uint32 // how often it may have run
	Result []byte // its JSON if it has completed, or the text of a permanent error
	// Followed says that another effect has begun after this one had failed permanently, so the program has relied on
	// that failure.
	Followed bool
	// Nested says that the effect has run inside another effect, and Outer that it has not. Both can be false, because
	// a journal that release 0.6.0 or an earlier one has stored lacks Outer.
	Nested, Outer bool
	// IsPart says that the effect is its Part, and does not run inside it.
	IsPart bool
	// Unknown says that the last delivery has ended without its outcome; see [Record.Unknown].
	Unknown bool
	// Incomplete says that the effect has completed, although a Deliver inside it has left its message unfinished.
	Incomplete bool
	// Retried says that the effect had its outcome, and is in EffectFailed only because of an operator's retry.
	Retried bool
}

// EffectState is the state of an effect. The numbers are stored.
type EffectState uint8

// The states of an effect. In the first two, only the receiver knows whether the effect has happened.
const (
	EffectBegun EffectState = iota
	EffectFailed
	EffectCompleted
	EffectPermanent
)

// IsSettled reports whether the effect has completed or has failed permanently, so that it does not run again.
func (e *Effect) IsSettled() bool { return e.State >= EffectCompleted }

// Key returns the idempotency key of an effect, which is a UUID of version 8. That form suits receivers that limit the
// length or the characters of a key. Receivers store these keys, so the formula must never change.
func Key(workflow, message, stamp, effect, id string) string {
	parts := []string{workflow, message, effect, id, stamp}
	if stamp == "" {
		parts = parts[:4]
	}

	text := make([]byte, 0, 256)
	for _, part := range parts {
		text = append(append(strconv.AppendInt(text, int64(len(part)), 10), ':'), part...)
	}

	sum := sha256.Sum256(text)
	sum[6] = sum[6]&0x0f | 0x80 // the version of the UUID
	sum[8] = sum[8]&0x3f | 0x80 // its variant
	return uuid.UUID(sum[:16]).String()
}

// KeyOf returns the idempotency key of one of the message's effects.
func (r *Record) KeyOf(e Effect) string { return Key(r.Workflow, r.ID, r.Stamp, e.Name, e.ID) }

// Entries counts the effects, undos and checkpoints of the message together.
func (j *Journal) Entries() int { return len(j.Effects) + len(j.Undos) + len(j.Checkpoints) }

// NextOrder returns the Order of an effect, an undo or a checkpoint that is added now.
func (j *Journal) NextOrder() (next int) {
	if n := len(j.Effects); n > 0 {
		next = j.Effects[n-1].Order + 1
	}
	if n := len(j.Undos); n > 0 {
		next = max(next, j.Undos[n-1].Order+1)
	}
	if n := len(j.Checkpoints); n > 0 {
		next = max(next, j.Checkpoints[n-1].Order+1)
	}
	return next
}

// MayBeNested reports whether the effect has run inside an earlier one, or may have. A journal that release 0.5.0 has
// stored has no such flag, and its bytes equal those of 0.6.0 for an effect that is not nested.
func (e *Effect) MayBeNested() bool { return e.Nested || (e.Order > 0 && !e.Outer) }

// HasEffects reports whether anything may have happened outside the program.
func (r *Record) HasEffects() bool { return r.Entries()+len(r.Earlier) > 0 }

// Has reports whether an effect of the message is in this state.
func (r *Record) Has(state EffectState) bool {
	return slices.ContainsFunc(r.Effects, func(e Effect) bool { return e.State == state })
}

// HasProgress reports whether a further attempt would build on the earlier ones: it would skip an effect, repeat an
// undo, or continue from a checkpoint.
func (r *Record) HasProgress() bool {
	return r.Has(EffectCompleted) || r.HasUndo() || r.HasCheckpoint()
}

// wasCutOffInEffect reports whether the message has an effect, or the decision for an undo, that has begun and not
// ended.
func (r *Record) wasCutOffInEffect() bool {
	return r.Has(EffectBegun) || slices.ContainsFunc(r.Undos, func(u Undo) bool { return !u.IsDecided() })
}

// HasBegunWork reports whether a further delivery would build on what the handler has begun. That is an effect, or an
// inner delivery of a request, whose id may be the position of an item in that request.
func (r *Record) HasBegunWork() bool { return r.HasEffects() || r.HasInner }

// HasIncompleteEffect reports whether an effect has completed without an inner message.
func (r *Record) HasIncompleteEffect() bool {
	return slices.ContainsFunc(r.Effects, func(e Effect) bool { return e.Incomplete })
}

// AllRepeated returns the names of the effects that may have happened twice, including those that run now.
func (r *Record) AllRepeated() []string {
	names := slices.Clip(r.Repeated)
	for i := range r.Effects {
		e := &r.Effects[i]
		if e.Tries > 1 && len(names) < MaxRepeated && !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
	}
	return names
}
