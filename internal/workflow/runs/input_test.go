package runs

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestSameInput(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		same bool
	}{
		{`{"a":1,"b":"<"}`, `{ "b": "\u003c", "a": 1.0 }`, true},
		{`[{"a":1}]`, `[{"a":1,"n":0,"s":"","ok":false,"p":null,"l":[],"o":{"at":"0001-01-01T00:00:00Z"}}]`, true},
		{`{"a":1}`, `{"a":1,"$unset":["note"]}`, true},
		{``, `null`, true},
		{`"kettle"`, `"piano"`, false},
		{`[7]`, `{"args":[[7]],"kwargs":{"coupon":""}}`, true},
		{`[7]`, `{"args":[[7]],"kwargs":{"coupon":"x"}}`, false},
		{`7`, `{"args":[7,8],"kwargs":{}}`, false},
		{`{"a":1}`, `{"a":1,"b":2}`, false},
		{`{"a":1}`, `{"a":0}`, false},
		{`{"a":[1]}`, `{"a":{"b":1}}`, false},
		{`[1,2]`, `[2,1]`, false},
		{`[1]`, `[1,0]`, false},
		{`1`, `"1"`, false},
		{`[50,0.25,0]`, `[0.5E+2,25e-2,-0.0]`, true},
		{`5`, `50`, false},
		{`5`, `-5`, false},
		{`1e99999999999`, `2e99999999999`, false},
		{`["a","b"]`, `["ab"]`, false},
		{`[[1],2]`, `[[1,2]]`, false},
		{`9007199254740992`, `9007199254740993`, false},
	} {
		if got := digestInput([]byte(tt.a)) == digestInput([]byte(tt.b)); got != tt.same {
			t.Errorf("%s and %s count as the same: %t, want %t", tt.a, tt.b, got, tt.same)
		}
	}
}

func TestFormulaOfTheStoredDigest(t *testing.T) {
	const want = "bfb3a203f2c5"
	if got := digestInput([]byte(`{"b":[-1.50,null,true],"a":"é"}`)); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}

func TestInputIsComparedWithARunThatHasNoDigest(t *testing.T) {
	a, _ := pair(t, nil)
	for id, input := range map[string]string{"short": `"kettle"`, "long": text(10_000)} {
		run := flowapi.Run{Workflow: "w", ID: id, Input: []byte(input), Compare: true}
		a.must(a.Start(t.Context(), run))
		rec, err := a.store.load(keyOf(run))
		a.must(err)
		rec.InputDigest = ""

		a.must(a.store.checkSameInput(rec, run))
		run.Input = []byte(`"piano"`)
		if err := a.store.checkSameInput(rec, run); !isDiffers(err) {
			t.Errorf("another input for the run %s gives the error %v, want the kind differs", id, err)
		}
	}
}

func TestInputIsComparedOnlyOnRequest(t *testing.T) {
	a, _ := pair(t, nil)
	a.start("parent")

	// The long input moves to a page of the journal.
	for id, input := range map[string]string{"short": `"kettle"`, "long": text(10_000)} {
		run := flowapi.Run{Workflow: "w", ID: id, Input: []byte(input), Compare: true}
		a.must(a.Start(t.Context(), run))
		a.must(a.Start(t.Context(), run))

		run.Input = []byte(`"piano"`)
		if err := a.Start(t.Context(), run); !isDiffers(err) {
			t.Errorf("another input for the run %s gives the error %v, want the kind differs", id, err)
		}
		if answer := a.Serve(t.Context(), appendLine(nil, request{Start: &run, Compare: true})); len(answer) == 0 {
			t.Errorf("a forwarded start of the run %s with another input succeeds, want an error", id)
		}

		run.Compare = false
		a.must(a.Start(t.Context(), run))
	}

	for _, input := range []string{"1", "2"} {
		child := flowapi.Run{Workflow: "c", ID: "w/parent/(c)#1", Input: []byte(input), Child: true, Compare: true}
		a.must(a.Start(t.Context(), child))
	}
}

// A workflow may derive the names of its steps from the raw input, so all attempts need the same bytes.
func TestEachAttemptGetsTheSameBytesOfTheInput(t *testing.T) {
	a, b := pair(t, nil)
	w := flowapi.Workflow{Name: "w"}
	a.work(w)

	// The worker has joined once it has had a task, so the next run begins together with its start.
	a.start("0")
	a.report(<-a.tasks, flowapi.Report{Op: flowapi.OpComplete})

	a.must(a.Start(t.Context(), flowapi.Run{Workflow: "w", ID: "1", Input: []byte(`{ "item": "kettle" }`)}))
	first := <-a.tasks

	b.lead(2, a)
	b.work(w)
	if second := <-b.tasks; string(first.Input) != string(second.Input) {
		t.Errorf("the first attempt gets the input %s, and the second %s", first.Input, second.Input)
	}
}
