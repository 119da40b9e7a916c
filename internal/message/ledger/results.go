package ledger

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// progress returns what a further attempt builds on. The result shares nothing that the ledger changes later.
func (r *reservation) progress() (p Progress) {
	for i := range r.Effects {
		switch e := &r.Effects[i]; e.State {
		case record.EffectCompleted:
			p.Results = append(p.Results, Result{
				Name: e.Name, ID: e.ID, Value: e.Result, Nested: e.MayBeNested(), Incomplete: e.Incomplete,
			})
		case record.EffectPermanent:
			p.Results = append(p.Results, Result{Name: e.Name, ID: e.ID, Error: string(e.Result)})
		default:
		}
	}

	for _, u := range r.Undos {
		if u.IsDecided() {
			p.Undos = append(p.Undos, Undo{Name: u.Name, ID: u.ID})
		}
	}

	for _, stored := range r.Checkpoints {
		if stored.Unreadable == nil {
			p.Checkpoints = append(p.Checkpoints, stored.Clone())
		}
	}
	return p
}
