package ledger

import "testing"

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

	const stored = "\x80\x80\x03\x00\x00\x00\x00\x00\x00\x00\x05"
	j, err := ParseJournal([]byte(stored))
	if err != nil || j.Failures != 5 || !j.flags.setAside || string(j.Append(nil)) != stored {
		t.Errorf("the journal is %+v, %v, want one that is given up after 5 failures, and keeps its bytes", j, err)
	}
}

// FuzzCheckpoint runs one part of a message with any stored checkpoint.
func FuzzCheckpoint(f *testing.F) {
	for _, id := range []string{"", "0", "02", "1", "2", "9", "9000000000", "post#2/"} {
		f.Add(`{"name":"post","last":3,"sum":7,"open":[[2,0],[3,5]]}`, id)
		f.Add(`{"name":"post","last":2,"open":[[9,0],[2,5]]}`, id)
	}

	f.Fuzz(func(t *testing.T, stored, id string) {
		var rec Record
		rec.Effects = []Effect{
			{Name: CheckpointName, ID: CheckpointID("post"), State: EffectCompleted, Result: []byte(stored)},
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
		if got, want := len(r.current().Checkpoints()), len(r.checkpoints); got != want {
			t.Errorf("%d checkpoints can be read, want %d", got, want)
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
