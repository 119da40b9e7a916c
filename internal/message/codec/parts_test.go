package codec

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestDecodedEffectsDeclareTheirParts(t *testing.T) {
	second := record.Part{Each: "post", Number: 2}
	want := []record.Effect{
		{Name: "post", ID: "2", Part: second, IsPart: true},
		{Name: "mail", ID: "post#2/", Part: second},
		{Name: "post", ID: "post#2/7", Part: second},
		{Name: "a#b", ID: "3", Part: record.Part{Each: "a#b", Number: 3}, IsPart: true},
		{Name: "mail", ID: "a#b#3/x/y", Part: record.Part{Each: "a#b", Number: 3}},

		// These belong to no part.
		{Name: "mail", ID: "2"},
		{Name: "mail", ID: "post#2"},
		{Name: "mail", ID: "post#/"},
		{Name: "mail", ID: "poster#2/"},
		{Name: "post", ID: "02"},
		{Name: "post", ID: "0"},
		{Name: "post", ID: "99999999999999999999"},
	}

	// The checkpoints are stored after the effects, so the decoder cannot have seen them yet.
	var j record.Journal
	for _, e := range want {
		j.Effects = append(j.Effects, record.Effect{Name: e.Name, ID: e.ID, Order: j.NextOrder()})
	}
	for _, name := range []string{"post", "a#b"} {
		p := &record.Checkpoint{Name: name, Key: CheckpointKey(name), Order: j.NextOrder()}
		j.Checkpoints = append(j.Checkpoints, p)
	}

	decoded, err := parseJournal(reader{rest: appendJournal(nil, &j, record.StageActive)})
	if err != nil || len(decoded.Effects) != len(want) {
		t.Fatalf("%d effects are decoded with the error %v, want %d", len(decoded.Effects), err, len(want))
	}
	for i, got := range decoded.Effects {
		if got.Part != want[i].Part || got.IsPart != want[i].IsPart {
			t.Errorf("the effect %q with the id %q has Part %v and IsPart %t, want %v and %t",
				got.Name, got.ID, got.Part, got.IsPart, want[i].Part, want[i].IsPart)
		}
	}
}
