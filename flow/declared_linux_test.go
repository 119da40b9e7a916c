package flow_test

import (
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

const hourMs = 3_600_000

func (r *rig) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) show(workflow, id string) admin.MessageDetail {
	d, err := adminclient.New(r.socket()).Message(r.t.Context(), admin.MessageRef{ID: id, Workflow: workflow}, true)
	r.must(err)
	return d
}

func (r *rig) awaitRest(workflow, id string) {
	r.until(id+" waits", func() bool { return r.state(workflow, id).Phase == flowapi.Waiting })
}

// The items change their order while the run waits, and each keeps its branch.
func (r *rig) branchesAndSignals() {
	waits := op{Series: []op{{Receive: "paid", SleepMs: hourMs}, {Step: "b"}}}
	r.start("each", []op{{Each: []op{waits, {Step: "a"}}}})
	r.awaitRest("script", "each")
	r.setScript("each", []op{{Each: []op{{Step: "a"}, waits}}, {Receive: "paid", SleepMs: 1, Else: "late"}})
	signal := flowapi.Signal{Workflow: "script", ID: "each", Name: "paid", Key: "k", Value: []byte(`"$"`)}
	r.must(r.engine.Send(r.t.Context(), signal))
	r.must(r.engine.Send(r.t.Context(), signal))
	r.expect("each", "done >a$blate", "a#1.2.1 b#1.1.1 late#1")

	long := "\n" + strings.Repeat("x", 300)
	r.start("names", steps("é", long))
	r.expect("names", "done >é", "/script/names/%C3%A9#1 "+flowapi.FitStepName(long)+"#1")
}

func (r *rig) children() {
	r.setScript("script/parent/(script)#1", steps("a"))
	r.setScript("script/parent/(script)#2", steps("b"))
	r.on("script/parent/(script)#2", "b", func(int) reply { return reply{Error: "declined", Permanent: true} })
	r.start("parent", []op{{Child: true}, {Child: true, Else: "release"}})
	r.expect("parent", "done >+arelease", "release#1")

	r.start("loop", slices.Repeat([]op{{Child: true}}, 100))
	r.expect("loop", "done >"+strings.Repeat("+", 100), "")
	if attempts := r.show("script", "loop").Attempts; attempts > 60 {
		r.t.Errorf("%d attempts for 100 children", attempts)
	}
}

func (r *rig) compensations() {
	_, release := r.hold("hangs", "hotel")
	defer release()
	r.start("hangs", []op{{Step: "hotel", Attempts: 1, LimitMs: 50, Else: "undo"}})
	r.expect("hangs", "done >undo", "")

	r.setScript("trip", []op{{Receive: "paid", SleepMs: hourMs, Else: "undo"}})
	r.must(r.engine.Start(r.t.Context(), flowapi.Run{Workflow: "saga", ID: "trip", Input: []byte(`""`), Forward: true}))
	r.awaitRest("saga", "trip")
	_, err := r.engine.(flowapi.Console).CancelOnce(r.t.Context(), flowapi.Run{Workflow: "saga", ID: "trip"})
	r.must(err)
	if got := r.outcome("saga", "trip") + " " + r.called("trip"); got != "cancelled it was cancelled saga/trip/undo#1" {
		r.t.Errorf("a cancelled saga: %q", got)
	}
}
