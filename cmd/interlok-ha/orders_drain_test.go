package main

import (
	"encoding/json"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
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
		if got := quorumNeedsOwnVote(s); got != want {
			t.Errorf("with the votes %s the quorum needs the own vote: %v, want %v", votes, got, want)
		}
	}
}

func TestDrainShowsHowFarTheServiceIs(t *testing.T) {
	starts := &admin.Service{State: admin.ServiceDown, Why: "b is starting it"}
	works := &admin.Service{State: admin.ServiceWorks, Instance: "b"}
	for _, c := range []struct {
		state   string
		service *admin.Service
		want    string
	}{
		{admin.StateMaster, works, ""},
		{admin.StateDrained, starts, "waiting for the service: b is starting it"},
		{admin.StateDrained, works, "the service works on b; checking that it keeps working"},
	} {
		s := admin.Status{Service: c.service}
		s.Instance.State = c.state
		if got := describeServiceWait(s); got != c.want {
			t.Errorf("the progress of %s with %+v is %q, want %q", c.state, c.service, got, c.want)
		}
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
