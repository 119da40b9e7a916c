package flow_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow/flowtest"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// The workflow "board" uses its input as the order key. The id of each of its runs here contains "board-KEY".

// The test kit passes the same cases as the instance.
func TestOrderInTheTestKit(t *testing.T) {
	r := newReceiver(t, nil)
	kit := flowtest.New(t, flowtest.With(program(r.url)...))
	r.engine = kit.Context().Value(flowapi.EngineKey{}).(flowapi.Engine)
	r.order()
}

// order has the cases about order keys that each engine has to pass.
func (r *rig) order() {
	r.turnOutlastsPauses()
	r.endPassesTheTurn()
	r.givenUpRunKeepsItsTurn()
	r.cancelledStepKeepsTheTurn()
	r.compensatingDescendantKeepsTheTurn()
	r.stepOfACancelledChildKeepsTheTurn()
	r.childrenHaveKeys()
	r.programComputesTheKey()
	r.requestedPause()
}

// startAs starts a run with the given input and order key.
func (r *rig) startAs(workflow, id, input, key string, script []op) {
	r.t.Helper()
	r.setScript(id, script)
	run := flowapi.Run{Workflow: workflow, ID: id, Input: []byte(strconv.Quote(input)), OrderKey: key}
	r.must(r.engine.Start(r.t.Context(), run))
}

// post starts the run board-NAME, whose order key is the first letter of the name.
func (r *rig) post(name string, script ...op) {
	r.t.Helper()
	r.startAs("board", "board-"+name, name[:1], name[:1], script)
}

// expectPost waits for the run board-NAME, and checks the beginning of its outcome.
func (r *rig) expectPost(name, want string) {
	r.t.Helper()
	if got := r.outcome("board", "board-"+name); !strings.HasPrefix(got, want) {
		r.t.Errorf("the outcome of board-%s is %.300q, want %q", name, got, want)
	}
}

// expectCalls checks the names of all steps that the runs board-KEY… and their children have called.
func (r *rig) expectCalls(key string, want ...string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()

	var got []string
	for _, c := range r.history {
		if strings.Contains(c.Run, "board-"+key) {
			got = append(got, c.Step)
		}
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the calls for the key %s are %q, want %q", key, got, want)
	}
}

// expectQueued checks that board-NAME still waits after a later run with another key has ended.
func (r *rig) expectQueued(name string) {
	r.t.Helper()
	r.post("z-after-"+name, op{Step: "other"})
	r.until("another key has gone on", func() bool {
		return r.state("board", "board-z-after-"+name).State == flowapi.Done
	})

	if got := r.state("board", "board-"+name); got.Phase != flowapi.Queued {
		r.t.Errorf("board-%s is %s %s, want it queued", name, got.State, got.Phase)
	}
}

func (r *rig) cancelPost(name string) {
	r.t.Helper()
	_, err := r.engine.(flowapi.Console).CancelOnce(r.t.Context(), flowapi.Run{Workflow: "board", ID: "board-" + name})
	r.must(err)
}

// failsOnce returns a step that first sends the given reply, and then succeeds.
func failsOnce(first reply) func(int) reply {
	return func(n int) reply {
		if n == 1 {
			return first
		}
		return reply{}
	}
}

// The ids descend, so that they do not suggest the right order.
func (r *rig) turnOutlastsPauses() {
	await, release := r.hold("board-a9", "open")
	r.on("board-a9", "flaky", failsOnce(reply{Error: "timeout"}))
	r.post("a9", op{Step: "open"}, op{Step: "flaky"}, op{SleepMs: 20}, op{Child: true}, op{Step: "close"})
	await()

	second := []op{{Receive: "go", SleepMs: 1}, {Step: "second"}}
	r.post("a8", second...)
	r.post("a7", op{Step: "cancelled"})
	r.post("a6", op{Step: "last"})
	r.post("a8", second...) // A repeated start keeps its place.

	signal := flowapi.Signal{Workflow: "board", ID: "board-a8", Name: "go", Key: "1", Value: []byte(`"!"`)}
	r.must(r.engine.Send(r.t.Context(), signal))
	r.cancelPost("a7")
	r.expectQueued("a8")

	release()
	r.expectPost("a6", "done")
	r.expectPost("a8", "done a!second")
	r.expectCalls("a", "open", "flaky", "flaky", "close", "second", "last")
}

func (r *rig) endPassesTheTurn() {
	r.on("board-b1", "declined", failsOnce(reply{Error: "declined", Permanent: true}))
	r.post("b1", op{SleepMs: 20}, op{Step: "declined"})
	r.post("b2", op{Step: "next"})

	r.expectPost("b2", "done")
	r.expectPost("b1", "failed")
	r.expectCalls("b", "declined", "next")
}

func (r *rig) givenUpRunKeepsItsTurn() {
	r.on("board-c1", "broken", failsOnce(reply{Error: "timeout"}))
	r.post("c1", op{Step: "broken", Attempts: 1})
	r.post("c2", op{Step: "next"})
	r.expectPost("c1", "given-up")
	r.expectQueued("c2")

	r.cancelPost("c1")
	r.expectPost("c2", "done")
	r.expectCalls("c", "broken", "next")
}

// Only a thread of Python stays in its step after a cancel. The other programs interrupt the step.
func (r *rig) cancelledStepKeepsTheTurn() {
	await, release := r.hold("board-d1", "slow")
	r.post("d1", op{Step: "slow"}, op{Step: "never"})
	r.post("d2", op{Step: "next"})
	await()

	r.cancelPost("d1")
	if slices.Contains(r.command, "python3") && !slices.Contains(r.command, "async") {
		r.expectQueued("d2")
	}

	release()
	r.expectPost("d2", "done")
	r.expectCalls("d", "slow", "next")
}

func (r *rig) compensatingDescendantKeepsTheTurn() {
	const child = "board/board-j1/(script)#1"
	const saga = "script/" + child + "/(saga)#1"
	r.setScript(child, []op{{Saga: true}})
	r.setScript(saga, []op{{Step: "create"}, {Receive: "approved", SleepMs: hourMs, Else: "drop"}})
	awaitCreate, releaseCreate := r.hold(saga, "create")
	awaitDrop, releaseDrop := r.hold(saga, "drop")
	r.post("j1", op{Child: true})
	r.post("j2", op{Step: "next"})
	awaitCreate()
	releaseCreate()
	r.awaitRest("saga", saga)

	r.cancelPost("j1")
	r.expectPost("j1", "cancelled")
	awaitDrop()
	r.expectQueued("j2")

	releaseDrop()
	r.expectPost("j2", "done")
	r.expectCalls("j", "create", "drop", "next")
}

// The test cancels a run while its child is in a step. The cancel normally interrupts that step. A step in synchronous
// Python code cannot be interrupted, so the next run with the same order key has to wait until such a step has
// returned.
func (r *rig) stepOfACancelledChildKeepsTheTurn() {
	const child = "board/board-k1/(script)#1"
	r.setScript(child, steps("slow", "never"))
	await, release := r.hold(child, "slow")
	r.post("k1", op{Child: true})
	r.post("k2", op{Step: "next"})
	await()

	r.cancelPost("k1")
	if slices.Contains(r.command, "python3") && !slices.Contains(r.command, "async") {
		r.expectQueued("k2")
	}

	release()
	r.expectPost("k2", "done")
	r.expectCalls("k", "slow", "next")
}

func (r *rig) childrenHaveKeys() {
	const child = "board/board-e1/(board)#1"
	r.setScript(child, steps("child"))
	_, release := r.hold("board-e1", "open")
	r.post("e1", op{Step: "open"}, op{Spawn: "e"}, op{Call: "another key"}, op{Step: "close"})
	r.post("e2", op{Step: "next"})
	release()

	r.expectPost("e1", "done")
	r.outcome("board", child)
	r.expectCalls("e", "open", "close", "next", "child")

	r.post("f1", op{Call: "f"})
	r.expectPost("f1", "given-up it waits for a child with its own order key")
	r.cancelPost("f1")

	r.post("f2", op{Spawn: strings.Repeat("x", flowapi.MaxID+1)})
	r.expectPost("f2", "given-up a child cannot start: the order key")
	r.cancelPost("f2")
}

func (r *rig) programComputesTheKey() {
	_, release := r.hold("board-g1", "open")
	r.post("g1", op{Step: "open"}, op{Step: "close"})
	r.startAs("relay", "board-g2", "g", "", steps("next"))
	r.until("the program has started its run", func() bool {
		_, err := r.engine.(flowapi.Console).State(r.t.Context(), flowapi.Run{Workflow: "board", ID: "board-g2"})
		return err == nil
	})
	r.expectQueued("g2")

	release()
	r.outcome("relay", "board-g2")
	r.expectCalls("g", "open", "close", "next")
}

func (r *rig) requestedPause() {
	r.on("board-h1", "busy", failsOnce(reply{Error: "429", PauseMs: 3_600_000}))
	r.post("h1", op{Step: "busy"})
	r.post("h2", op{Step: "next"})
	r.until("the run pauses", func() bool { return r.state("board", "board-h1").Phase == flowapi.Retrying })

	paused := r.state("board", "board-h1")
	if got := time.Duration(paused.WakesMs-paused.StartedMs) * time.Millisecond; got < time.Hour {
		r.t.Errorf("the next try is due %v after the start, want at least an hour", got)
	}
	r.expectQueued("h2")
	r.cancelPost("h1")
	r.expectPost("h2", "done")

	// Each try counts, and has the same idempotency key.
	r.on("busy", "a", func(int) reply { return reply{Error: "429", PauseMs: 10} })
	r.start("busy", []op{{Step: "a", Attempts: 2}})
	r.expect("busy", "given-up the step a#1 has failed 2 times", "a#1 a#1")
}

// orderForOperators checks what an instance shows of order keys, and what its retries do. It follows order.
func (r *rig) orderForOperators() {
	client := adminclient.New(r.socket())
	retry := func(id string, wantLostTurn bool) {
		m, err := client.RetryMessage(r.t.Context(), admin.MessageRef{ID: id, Workflow: "board"}, 0)
		if err != nil || m.LostTurn != wantLostTurn {
			r.t.Errorf("the retry of %s returns lostTurn=%v, %v, want %v", id, m.LostTurn, err, wantLostTurn)
		}
	}

	r.on("board-i1", "failed", failsOnce(reply{Error: "declined", Permanent: true}))
	r.on("board-i2", "given-up", failsOnce(reply{Error: "timeout"}))
	r.post("i1", op{Step: "failed"})
	r.post("i2", op{Step: "given-up", Attempts: 1})
	r.post("i3", op{Step: "next"})
	r.expectPost("i2", "given-up")

	m, err := client.Message(r.t.Context(), admin.MessageRef{ID: "board-i3", Workflow: "board"}, true)
	if err != nil || m.OrderKey != "i" || m.Behind != "board-i2" {
		r.t.Errorf("board-i3 has the key %q, and is behind %q (%v), want i and board-i2", m.OrderKey, m.Behind, err)
	}
	if m.Place == 0 {
		r.t.Error("board-i3 has the place 0, want a greater one")
	}

	retry("board-i1", true)
	retry("board-i2", false)
	r.expectPost("i1", "done")
	r.expectCalls("i", "failed", "given-up", "given-up", "next", "failed")
}
