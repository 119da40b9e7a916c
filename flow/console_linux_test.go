package flow_test

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func (r *rig) state(workflow, id string) flowapi.RunState {
	s, err := r.engine.(flowapi.Console).State(r.t.Context(), flowapi.Run{Workflow: workflow, ID: id})
	r.must(err)
	return s
}

// states checks how the engine describes the runs of a program.
func (r *rig) states() {
	r.start("seen", []op{{Each: steps("a")}, {SleepMs: 1}, {Child: true}, {Step: "b"}, {Receive: "x", SleepMs: 1}})
	r.expect("seen", "failed nothing has come", "")
	got := ""
	for _, s := range r.state("script", "seen").Steps {
		got += fmt.Sprintf("%s@%s=%s ", s.Name, s.Branch, s.Result)
	}
	if got != `a@1.1="a" (script)@="script/seen/(script)#1" b@="b" ` {
		r.t.Errorf("the completed steps are %s", got)
	}
	console := r.engine.(flowapi.Console)
	list, err := console.List(r.t.Context(), flowapi.RunQuery{Workflow: "script", State: flowapi.Failed, Limit: 1})
	if len(list.Runs) != 1 || list.Runs[0].ID != "seen" {
		r.t.Errorf("the last failed run: %+v, %v", list, err)
	}
	answer, err := console.CancelOnce(r.t.Context(), flowapi.Run{Workflow: "script", ID: "seen"})
	if answer.Cancelled || err != nil {
		r.t.Errorf("the cancel of a failed run: %+v, %v", answer, err)
	}
}
