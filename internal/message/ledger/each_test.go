package ledger

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestPartsAndAttemptsKeepTheirBytes(t *testing.T) {
	for _, text := range []string{
		`begin|7||"files"|"f"|""|""|0|{"rememberMs":0,"attempts":3}`,
		`each|7||"post"|""|""|""|0|`,
		`effect|7||"post"|"1"|""|"ff00000000000001"|0|`,
		`each|7|completed|"post"|""|""|""|0|`,
		`end|7|failed|""|""|"no"|"counts"|600|`,
		`end|7|permanent|""|""|"no"|"retained"|600|`,
	} {
		c, err := ParseLine(lineOf(text))
		if got := c.AppendLine(nil); err != nil || string(got) != string(lineOf(text)) {
			t.Errorf("%s became %q, %v", text, got, err)
		}
	}

	for want, a := range map[string]Answer{`{"attempt":2}`: {Attempt: 2}, `{"setAside":true}`: {SetAside: true}} {
		if got := string(a.AppendLine(nil)); got != "\t"+want {
			t.Errorf("the answer is %q, want %s", got, want)
		}
	}
}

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
		r := reserve(rec, new(Call), 1)

		part := &Call{Effect: "post", EffectID: id, Digest: 3, Mode: Completed}
		if r.beginPart(part) != "" {
			return
		}
		r.endEffect(part)
		r.endPart(part)

		if got := r.beginPart(part); got != AnswerCompleted {
			t.Errorf("a second start is answered with %q, want %q", got, Completed)
		}
		for _, p := range r.Checkpoints {
			if _, err := codec.ParseCheckpoint(codec.CheckpointEntry(p).Result); err != nil {
				t.Errorf("the checkpoint %+v cannot be read again: %v", p, err)
			}
		}
	})
}

func TestLineOfAPartThatWasNotCalled(t *testing.T) {
	const line = "effect-end\t1\tpermanent\t\"post\"\t\"2\"\t\"\"\t\"not-called\"\t0\t"
	c, err := ParseLine([]byte(line))
	if got := string(c.AppendLine(nil)); err != nil || !c.NotCalled || got != line {
		t.Errorf("the call is %+v, %v, with the line %q, want NotCalled and %q", c, err, got, line)
	}
}
