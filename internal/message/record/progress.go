package record

import (
	"bytes"
	"slices"
)

// This file compares the two records of a message that the sides of a split have left.

// HasProgressOf reports whether r has each stored outcome of other, each of its undos, and what an operator has
// ordered there. A mere attempt is no progress, and neither is a failure that will be retried.
func (r *Record) HasProgressOf(other *Record) bool {
	hasVerdict := other.Stage().IsClosed() && other.Stage() != StageGivenUp
	lacksVerdict := hasVerdict && r.Stage() != other.Stage()

	isActiveDelivery := other.Kind == Delivery && other.Stage() == StageActive
	isJustRetried := isActiveDelivery && other.Since == 0 && other.Attempts > 0
	if lacksVerdict || (isJustRetried && r.Stage().IsClosed()) {
		return false
	}

	effects := r.effectsByName()
	lacksOutcome := func(e Effect) bool {
		own := effects[[2]string{e.Name, e.ID}]
		isSame := own.State == e.State && bytes.Equal(own.Result, e.Result)
		return e.IsSettled() && !isSame && !r.hasDonePart(e.Part)
	}
	lacksUndo := func(u Undo) bool { return u.IsDecided() && !r.IsUndo(u.Name, u.ID) }
	lacksParts := func(p *Checkpoint) bool { return !r.checkpointNamed(p.Name).hasProgressOf(p) }
	lacksPublish := func(name string) bool { return !slices.Contains(r.publishes(), name) }

	if slices.ContainsFunc(other.Effects, lacksOutcome) || slices.ContainsFunc(other.Undos, lacksUndo) {
		return false
	}
	return !slices.ContainsFunc(other.Checkpoints, lacksParts) && !slices.ContainsFunc(other.publishes(), lacksPublish)
}

// LacksSetbackOf reports whether other has a cancel, an undo or a permanent failure that the done message r lacks.
func (r *Record) LacksSetbackOf(other *Record) bool {
	switch other.Stage() {
	case StageCancelled:
		return r.OverruledCancel == 0
	case StageFinal, StageKept:
		return true
	default:
	}

	effects := r.effectsByName()
	lacksFailure := func(e Effect) bool {
		return e.State == EffectPermanent && effects[[2]string{e.Name, e.ID}].State != EffectPermanent
	}
	lacksUndo := func(u Undo) bool { return u.IsDecided() && !r.IsUndo(u.Name, u.ID) }

	// A message that is done keeps only some of many effects, and none in the archive.
	listsAll := len(r.Effects) > 0 && r.Entries() < MaxKeptEffects
	return listsAll && (slices.ContainsFunc(other.Effects, lacksFailure) || slices.ContainsFunc(other.Undos, lacksUndo))
}

// AddDoubtsOf adds the effects that other has begun, and that r does not know. It reports whether there are any. r must
// have all progress of other, so those effects have no outcome.
func (r *Record) AddDoubtsOf(other *Record) bool {
	for _, p := range other.Checkpoints {
		r.addOpenPartsOf(p)
	}

	effects := r.effectsByName()
	for _, e := range other.Effects {
		if _, isKnown := effects[[2]string{e.Name, e.ID}]; !isKnown && !r.hasDonePart(e.Part) {
			e.Order = r.NextOrder()
			r.Effects = append(r.Effects, e)
		}
	}
	return len(r.Effects) > len(effects)
}

// addOpenPartsOf adds the parts that have begun only according to other, which is a checkpoint of another record.
func (r *Record) addOpenPartsOf(other *Checkpoint) {
	p := r.checkpointNamed(other.Name)
	if p.Last == 0 {
		*p = Checkpoint{Name: other.Name, Key: other.Key, Order: r.NextOrder()}
		r.Checkpoints = append(r.Checkpoints, p)
	}

	for _, part := range other.Open {
		if n := part.Number(); !p.IsDone(n) && p.openPart(n).LastDigest() == AnyItem {
			p.Begin(n, part.Digest())
		}
	}
}

func (r *Record) effectsByName() map[[2]string]Effect {
	all := make(map[[2]string]Effect, len(r.Effects))
	for _, e := range r.Effects {
		all[[2]string{e.Name, e.ID}] = e
	}
	return all
}

// publishes returns the producers that have completed in reported attempts, and the digests of what they have sent.
func (r *Record) publishes() (all []string) {
	if r.Report == nil {
		return nil
	}

	for _, s := range r.Report.Steps {
		if s.Kind == Producer && s.Outcome == Completed {
			all = append(all, s.Name)
		}
	}
	return append(all, r.Report.Digests...)
}

// checkpointNamed returns a checkpoint without parts if the message has none of that name.
func (r *Record) checkpointNamed(name string) *Checkpoint {
	if i := slices.IndexFunc(r.Checkpoints, func(p *Checkpoint) bool { return p.Name == name }); i >= 0 {
		return r.Checkpoints[i]
	}
	return &Checkpoint{}
}

// hasDonePart reports whether a part has completed. The record then no longer lists its effects.
func (r *Record) hasDonePart(p Part) bool {
	return !p.IsZero() && r.checkpointNamed(p.Each).IsDone(p.Number)
}

// openPart returns a part that is not done. One that has not begun has no digest.
func (p *Checkpoint) openPart(number uint64) OpenPart {
	if at, isOpen := p.Find(number); isOpen {
		return p.Open[at]
	}
	return OpenPart{number}
}

// hasProgressOf reports whether p has completed each part that other has, and has each of its corrections. A part that
// has only begun is no progress, but the two conflict if they have begun it with different items.
func (p *Checkpoint) hasProgressOf(other *Checkpoint) bool {
	isDoneThere := func(own OpenPart) bool { return other.IsDone(own.Number()) }
	if other.Unreadable != nil || slices.ContainsFunc(p.Open, isDoneThere) {
		return false
	}
	for n := other.Last; n > p.Last; n-- {
		if other.IsDone(n) {
			return false
		}
	}

	for _, theirs := range other.Open {
		if p.IsDone(theirs.Number()) || theirs.LastDigest() == AnyItem {
			continue
		}

		own := p.openPart(theirs.Number())
		lacksRelease := theirs.MayChange() && own != theirs
		hasOtherItem := own.LastDigest() != AnyItem && own.LastDigest() != theirs.LastDigest()
		if lacksRelease || hasOtherItem {
			return false
		}
	}

	hasDoneMore := p.Last-uint64(len(p.Open)) > other.Last-uint64(len(other.Open))
	return hasDoneMore || p.Sum == other.Sum
}
