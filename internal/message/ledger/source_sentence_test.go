package ledger

import "testing"

func TestRemedySurvivesTheSentenceOf0130(t *testing.T) {
	for sentence, want := range map[string]Call{
		"/in/a; b has grown; send it": {Brokers: "file:///in", Advice: "/in/a; b has grown", Remedy: "send it"},

		"it differs; it does not read a":               {Brokers: "n:4222", Advice: "it differs; it does not read a"},
		"it differs; correct the program, or run edit": {Brokers: "n:4222", Advice: "it differs", Remedy: "edit"},
	} {
		sent := Call{Op: OpSource, Mode: Reading, Workflow: "w"}
		sent.Brokers = want.Brokers
		sent.Advice = want.Advice
		sent.Remedy = want.Remedy
		sent.joinRemedy()
		if sent.Advice != sentence || sent.Remedy != "" {
			t.Errorf("the call has %q and the remedy %q, want only %q", sent.Advice, sent.Remedy, sentence)
		}

		got, err := ParseLine(sent.AppendLine(nil))
		if err != nil || got.Advice != want.Advice || got.Remedy != want.Remedy {
			t.Errorf("%q became %q and %q, %v, want %q and %q",
				sentence, got.Advice, got.Remedy, err, want.Advice, want.Remedy)
		}
	}
}
