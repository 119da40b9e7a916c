package main

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
)

func TestDrainWarnsOnlyIfAStopWouldLoseTheQuorum(t *testing.T) {
	const voter = `"voters":[{"name":"a","votes":1}]`
	for votes, want := range map[string]bool{
		`null`:                                 false,
		`{"needed":2,"heard":3,` + voter + `}`: false,
		`{"needed":2,"heard":2,` + voter + `}`: true,
		`{"needed":2,"heard":1,` + voter + `}`: false,

		`{"needed":2,"heard":2,"spares":["d"],` + voter + `}`:      false,
		`{"needed":2,"heard":2,"voters":[{"name":"b","votes":1}]}`: false,
		`{"needed":2,"heard":3,"voters":[{"name":"a","votes":2}]}`: true,
	} {
		var s admin.Status
		if err := json.Unmarshal([]byte(`{"instance":{"name":"a"},"votes":`+votes+`}`), &s); err != nil {
			t.Fatal(err)
		}
		if got := warningsAfterDrain(s, true); (len(got) > 0) != want {
			t.Errorf("with the votes %s the warnings are %q, want one: %v", votes, got, want)
		}
	}
}

// A drain succeeds at its time limit even if the service is still starting on the successor.
func TestDrainWarnsIfTheServiceDoesNotWorkYet(t *testing.T) {
	down := admin.Status{Service: &admin.Service{State: admin.ServiceDown, Why: "b is starting it"}}
	want := []string{"the service does not work yet: b is starting it"}
	if got := warningsAfterDrain(down, true); !slices.Equal(got, want) {
		t.Errorf("while the service is down, the warnings are %q, want %q", got, want)
	}
	if got := warningsAfterDrain(down, false); len(got) > 0 {
		t.Errorf("after a drain that has not waited, the warnings are %q, want none", got)
	}

	works := admin.Status{Service: &admin.Service{State: admin.ServiceWorks}}
	if got := warningsAfterDrain(works, true); len(got) > 0 {
		t.Errorf("while the service works, the warnings are %q, want none", got)
	}
}

func TestADrainCanBeCalledOffOnlyBeforeTheServiceStops(t *testing.T) {
	for status, want := range map[string]bool{
		`{}`:                                false,
		`{"instance":{"state":"master"}}`:   false,
		`{"instance":{"state":"draining"}}`: true,
		`{"instance":{"state":"drained"}}`:  true,

		`{"instance":{"state":"draining"},"advice":[{"code":"handover-waits"}]}`: false,
	} {
		var s admin.Status
		if err := json.Unmarshal([]byte(status), &s); err != nil {
			t.Fatal(err)
		}
		if got := isTooLateToCallOff(s); got != want {
			t.Errorf("isTooLateToCallOff(%s) = %v, want %v", status, got, want)
		}
	}
}
