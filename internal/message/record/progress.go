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

// AddDoubtsOf adds the effects that other has begun, and that r does not know. It reports whether there are any. r must
// have all progress of other, so those effects have no outcome.
func (r *Record) AddDoubtsOf(other *Record) bool {
	effects := r.effectsByName()
	for _, e := range other.Effects {
		if _, isKnown := effects[[2]string{e.Name, e.ID}]; !isKnown && !r.hasDonePart(e.Part) {
			e.Order = r.NextOrder()
			r.Effects = append(r.Effects, e)
		}
	}
	return len(r.Effects) > len(effects)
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

// hasProgressOf reports whether p has begun each part that other has, with the same item or correction, and has
// completed at least the same ones.
func (p *Checkpoint) hasProgressOf(other *Checkpoint) bool {
	if p.Last < other.Last || other.Unreadable != nil {
		return false
	}

	for _, own := range p.Open {
		at, isOpen := other.Find(own.Number())
		hasOtherItems := isOpen && other.Open[at].LastDigest() != AnyItem && other.Open[at] != own
		if other.IsDone(own.Number()) || hasOtherItems {
			return false
		}
	}

	hasDoneMore := p.Last-uint64(len(p.Open)) > other.Last-uint64(len(other.Open))
	return hasDoneMore || p.Sum == other.Sum
}
