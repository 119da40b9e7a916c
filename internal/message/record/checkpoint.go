package record

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// Checkpoint is the progress of one call of profiler.Each. A part is done if its number is at most Last, and Open does
// not list it.
type Checkpoint struct {
	Name string `json:"name"`
	// Last is the highest number of a part that has begun. The numbers begin with 1.
	Last uint64 `json:"last"`
	// Sum is the sum of the digests of the parts that are done, modulo 2⁶⁴.
	Sum uint64 `json:"sum"`
	// Open lists the other parts up to Last, in the order of their numbers. It includes the rejected ones.
	Open []OpenPart `json:"open"`
	// Repeated counts the done parts that have needed several tries.
	Repeated uint64 `json:"repeated"`
	// Ended says that the input has no item after Last.
	Ended bool `json:"ended,omitempty"`

	// Order is the place of the first part's start; see Effect.Order.
	Order int `json:"-"`
	// Key identifies the checkpoint in the stored journal.
	Key string `json:"-"`
	// Unreadable has the stored bytes if the codec could not decode them. No part of the message may run then.
	Unreadable []byte `json:"-"`
}

// Part names one part of a call of profiler.Each.
type Part struct {
	// Each is the name of that call, and of its checkpoint.
	Each string
	// Number is the position of the part's item in the input, from 1 on.
	Number uint64
}

// IsZero reports whether p names no part.
func (p Part) IsZero() bool { return p.Number == 0 }

// IsInside reports whether the effect runs inside this part.
func (e *Effect) IsInside(p Part) bool { return e.Part == p && !e.IsPart }

// OpenPart has the number and the digest of a part that is not done, and the digest that it had when its item was
// released for a correction. It is an array to keep its JSON short, which omits a last element of 0.
type OpenPart [3]uint64

// AnyItem is the digest of a part whose item may still change. No item has that digest.
const AnyItem = 0

// Number returns the position of the part's item in the input.
func (o OpenPart) Number() uint64 { return o[0] }

// Digest returns the digest of the part's item, or AnyItem.
func (o OpenPart) Digest() uint64 { return o[1] }

// LastDigest returns the digest of the item with which the part has last begun, or AnyItem if that is unknown.
func (o OpenPart) LastDigest() uint64 { return cmp.Or(o[1], o[2]) }

// MayChange reports whether the part may begin with another item.
func (o OpenPart) MayChange() bool { return o[1] == AnyItem || o[2] != 0 }

// Clone returns a checkpoint whose parts can change without changing those of p.
func (p *Checkpoint) Clone() Checkpoint {
	clone := *p
	clone.Open = slices.Clone(p.Open)
	return clone
}

// Find returns the position of a part in Open.
func (p *Checkpoint) Find(number uint64) (at int, isOpen bool) {
	return slices.BinarySearchFunc(p.Open, number, func(o OpenPart, n uint64) int { return cmp.Compare(o.Number(), n) })
}

// IsDone reports whether the part with this number has completed.
func (p *Checkpoint) IsDone(number uint64) bool {
	_, isOpen := p.Find(number)
	return number <= p.Last && !isOpen
}

// Begin sets the digest of a part that is not done. Parallel parts begin in any order, so it also lists the parts
// before that one.
func (p *Checkpoint) Begin(number, digest uint64) {
	for p.Last < number {
		p.Last++
		p.Open = append(p.Open, OpenPart{p.Last, AnyItem})
		p.Ended = false
	}

	at, _ := p.Find(number)
	p.Open[at] = OpenPart{number, digest}
}

// Complete marks an open part as done.
func (p *Checkpoint) Complete(number uint64) {
	at, _ := p.Find(number)
	p.Sum += p.Open[at].Digest()
	p.Open = slices.Delete(p.Open, at, at+1)
}

// HasCheckpoint reports whether a part of profiler.Each has begun for the message.
func (r *Record) HasCheckpoint() bool { return len(r.Checkpoints) > 0 }

// CountParts adds up the parts of the given checkpoints of the message. It returns nil if none is given.
func (r *Record) CountParts(checkpoints ...*Checkpoint) *delivery.PartCounts {
	if len(checkpoints) == 0 {
		return nil
	}

	counts := new(delivery.PartCounts)
	for _, p := range checkpoints {
		var rejected uint64
		for _, e := range r.Effects {
			if e.Name == p.Name && e.State == EffectPermanent && !e.Nested {
				rejected++
			}
		}

		listed := uint64(len(p.Open))
		counts.Done += p.Last - listed
		counts.Open += listed - min(rejected, listed)
		counts.Rejected += rejected
		counts.Repeated += p.Repeated
	}
	return counts
}

// UnfinishedEach returns the name of a call of profiler.Each that has open, rejected or unread parts, or "".
func (r *Record) UnfinishedEach() string {
	for _, p := range r.Checkpoints {
		if len(p.Open) > 0 || !p.Ended {
			return p.Name
		}
	}
	return ""
}

// KeepsCheckpoint reports whether the message has a checkpoint that only its success or an operator may release.
func (r *Record) KeepsCheckpoint() bool { return r.HasCheckpoint() && r.MayWaitForRetry() }

// MayWaitForRetry is false for an HTTP request, because its caller may never come again, and for a message whose
// handler has called an undo.
func (r *Record) MayWaitForRetry() bool { return r.Origin() != FromRequest && !r.HasUndo() }

// InnerPrefix returns how the ids of the effects inside a part begin.
func InnerPrefix(name, number string) string { return name + "#" + number + "/" }

// HasCompletedInside reports whether an effect inside a part has completed.
func (r *Record) HasCompletedInside(p Part) bool {
	return slices.ContainsFunc(r.Effects, func(e Effect) bool { return e.State == EffectCompleted && e.IsInside(p) })
}

// ReleaseItem lets the item of an open part change. A part with a completed effect keeps its digest, which shows
// whether that effect's result still belongs to the item.
func (r *Record) ReleaseItem(p *Checkpoint, number uint64) {
	at, _ := p.Find(number)
	last := p.Open[at].LastDigest()

	if r.HasCompletedInside(Part{p.Name, number}) {
		p.Open[at] = OpenPart{number, last, last}
	} else {
		p.Open[at] = OpenPart{number, AnyItem, last}
	}
}

// AcceptCorrections lets the item of each open part change.
func (r *Record) AcceptCorrections() {
	for _, p := range r.Checkpoints {
		for _, part := range p.Open {
			r.ReleaseItem(p, part.Number())
		}
	}
}

// IsCorrectedBy reports whether the item with this digest replaces one for which effects have completed.
func (o OpenPart) IsCorrectedBy(digest uint64) bool {
	return o.MayChange() && o.Digest() != AnyItem && o.Digest() != digest
}
