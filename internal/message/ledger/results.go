package ledger

import (
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// results returns the outcomes that a further attempt builds on, for the answer to OpBegin. The calls have undos and
// checkpoints in the form in which they are stored.
func (r *reservation) results() (list []Result) {
	for i := range r.Effects {
		switch e := &r.Effects[i]; e.State {
		case record.EffectCompleted:
			list = append(list, Result{
				Name: e.Name, ID: e.ID, Value: e.Result, Nested: e.MayBeNested(), Incomplete: e.Incomplete,
			})
		case record.EffectPermanent:
			list = append(list, Result{Name: e.Name, ID: e.ID, Error: string(e.Result)})
		default:
		}
	}

	for i := range r.Undos {
		if e := codec.UndoEntry(&r.Undos[i]); e.Result != nil {
			list = append(list, Result{Name: e.Name, ID: e.ID, Value: e.Result})
		}
	}
	for _, p := range r.Checkpoints {
		e := codec.CheckpointEntry(p)
		list = append(list, Result{Name: e.Name, ID: e.ID, Value: e.Result})
	}
	return list
}

// MarkOf returns the result by which a call declares that the effect with this name and id is an undo.
func MarkOf(name, id string) Result {
	e := codec.UndoEntry(new(codec.NewUndo(name, id)))
	return Result{Name: e.Name, ID: e.ID, Value: e.Result}
}

// Marks is the reverse of [MarkOf]. ok is false if r is the result of an ordinary effect.
func (r Result) Marks() (name, id string, ok bool) {
	if !codec.IsUndoEntry(r.Name, r.ID) {
		return "", "", false
	}
	u := codec.UndoIn(&record.Effect{Result: r.Value})
	return u.Name, u.ID, u.IsDecided()
}
