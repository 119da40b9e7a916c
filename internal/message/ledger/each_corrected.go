package ledger

import (
	"slices"
	"strconv"
	"strings"
)

// The item of an open part must not change, because a receiver may have it. This file releases it for a correction:
// when the part is rejected before it has completed an effect, or when an operator retries it as corrected.

// hasCompletedInside reports whether an effect inside a part has completed.
func (r *Record) hasCompletedInside(part effectName) bool {
	prefix := InnerPrefix(part.name, part.id)
	return slices.ContainsFunc(r.Effects, func(e Effect) bool {
		return e.State == EffectCompleted && strings.HasPrefix(e.ID, prefix)
	})
}

// releaseItem lets the item of an open part change. A part with a completed effect keeps its digest, by which
// reopenIfCorrected sees whether that effect's result still belongs to the item.
func (r *Record) releaseItem(p *Checkpoint, number uint64) {
	at, _ := p.Find(number)
	last := p.Open[at].LastDigest()

	if r.hasCompletedInside(effectName{p.Name, strconv.FormatUint(number, 10)}) {
		p.Open[at] = OpenPart{number, last, last}
	} else {
		p.Open[at] = OpenPart{number, AnyItem, last}
	}
}

// acceptCorrections lets the item of each open part change.
func (r *Record) acceptCorrections() {
	for _, p := range r.Checkpoints() {
		for _, part := range p.Open {
			r.releaseItem(p, part.Number())
		}
		r.storeCheckpoint(p)
	}
}

// reopenIfCorrected lets the effects inside a part run again if it begins with a corrected item, because their outcomes
// belong to the former one. The effects of an unchanged item stay done.
func (r *reservation) reopenIfCorrected(p *Checkpoint, number, digest uint64) {
	at, isOpen := p.Find(number)
	if !isOpen || !p.Open[at].IsCorrectedBy(digest) {
		return
	}

	prefix := InnerPrefix(p.Name, strconv.FormatUint(number, 10))
	for i := range r.Effects {
		if e := &r.Effects[i]; e.isSettled() && strings.HasPrefix(e.ID, prefix) {
			r.resultBytes -= len(e.Result)
			e.Result = nil
			e.State = EffectFailed
			e.Followed = false
			e.Retried = true
		}
	}
}

// IsCorrectedBy reports whether the item with this digest replaces one for which effects have completed.
func (o OpenPart) IsCorrectedBy(digest uint64) bool {
	return o.MayChange() && o.Digest() != AnyItem && o.Digest() != digest
}
