package ledger

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// FuzzCheckpoint runs one part of a message with any stored checkpoint.
func FuzzCheckpoint(f *testing.F) {
	for _, id := range []string{"", "0", "02", "1", "2", "9", "9000000000", "post#2/"} {
		f.Add(`{"name":"post","last":3,"sum":7,"open":[[2,0],[3,5]]}`, id)
		f.Add(`{"name":"post","last":2,"open":[[9,0],[2,5]]}`, id)
	}

	f.Fuzz(func(t *testing.T, stored, id string) {
		var rec record.Record
		if p, err := codec.ParseCheckpoint([]byte(stored)); err == nil {
			rec.Checkpoints = append(rec.Checkpoints, p)
		}
		r := reserve(rec, new(call.Begin), 1)

		part := &call.Effect{Name: "post", ID: id, Digest: 3}
		if r.beginPart(part) != "" {
			return
		}
		end := &call.EffectEnd{Name: "post", ID: id, Outcome: call.Completed}
		r.endEffect(end)
		r.endPart(end)

		if got := r.beginPart(part); got != AnswerCompleted {
			t.Errorf("a second start is answered with %q, want %q", got, AnswerCompleted)
		}
		for _, p := range r.Checkpoints {
			if _, err := codec.ParseCheckpoint(codec.CheckpointEntry(p).Result); err != nil {
				t.Errorf("the checkpoint %+v cannot be read again: %v", p, err)
			}
		}
	})
}
