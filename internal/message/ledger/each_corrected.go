package ledger

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// The item of an open part must not change, because a receiver may have it. This file releases it for a correction:
// when the part is rejected before it has completed an effect, or when an operator retries it as corrected.

// reopenIfCorrected lets the effects inside a part run again if it begins with a corrected item, because their outcomes
// belong to the former one. The effects of an unchanged item stay done.
func (r *reservation) reopenIfCorrected(p *record.Checkpoint, number, digest uint64) {
	at, isOpen := p.Find(number)
	if !isOpen || !p.Open[at].IsCorrectedBy(digest) {
		return
	}

	part := record.Part{Each: p.Name, Number: number}
	for i := range r.Effects {
		if e := &r.Effects[i]; e.IsSettled() && e.IsInside(part) {
			r.resultBytes -= len(e.Result)
			e.Result = nil
			e.State = record.EffectFailed
			e.Followed = false
			e.Retried = true
		}
	}
}
