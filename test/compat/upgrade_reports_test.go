//go:build linux

package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// reporter posts the steps of messages to one instance, as the release's manual says.
type reporter struct {
	t      *testing.T
	client *adminclient.Client
}

func (r reporter) post(steps ...admin.Step) {
	r.t.Helper()
	if _, err := apitest.Report(r.t.Context(), r.client, time.Minute, steps...); err != nil {
		r.t.Fatal(err)
	}
}

func order(id, phase string) admin.Step {
	isEnd := phase != admin.StepStarted
	return admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "orders", Phase: phase, Commit: isEnd, Once: new(false)}
}

func producer(id, name, phase string) admin.Step {
	st := admin.Step{ID: id, Kind: admin.StepProducer, Step: name, Phase: phase}
	if phase == admin.StepStarted {
		st.Fence = true
		st.Digest = name + "-digest"
	}
	return st
}

// leave leaves a message of each kind in flight, and one that is done. Their ids begin with prefix.
func (r reporter) leave(prefix string) {
	r.t.Helper()
	for _, id := range []string{"fresh", "doubt", "shipped", "parcels"} {
		r.post(order(prefix+id, admin.StepStarted))
	}
	r.post(producer(prefix+"doubt", "ship", admin.StepStarted))
	r.post(producer(prefix+"shipped", "ship", admin.StepStarted))
	r.post(producer(prefix+"shipped", "ship", admin.StepCompleted))

	parcel := producer(prefix+"parcels", "ship", admin.StepStarted)
	parcel.Parcel = prefix + "parcel-1"
	r.post(parcel)

	once := order(prefix+"done", admin.StepStarted)
	once.Once = new(true)
	r.post(once, order(once.ID, admin.StepCompleted))
}

// expect compares the messages in flight whose ids begin with prefix.
func (r reporter) expect(prefix string, want ...string) {
	r.t.Helper()
	page, err := apitest.InFlight(r.t.Context(), r.client, admin.CacheQuery{Prefix: prefix})
	if err != nil {
		r.t.Fatal(err)
	}

	var got []string
	for _, e := range page.Entries {
		text := fmt.Sprint(e.Key, " ", e.Attempts, " ", e.Todo, " ", e.Published, e.Doubt, e.Digests, e.Parcels)
		got = append(got, strings.ReplaceAll(text, prefix, ""))
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("in flight with the prefix %s are\n%s\nwant\n%s",
			prefix, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// goOn checks the messages that another master has left. It ends two of them, and interrupts the others again.
func (r reporter) goOn(prefix string) {
	r.t.Helper()
	r.expect(prefix,
		"doubt 1 check [] [ship] [] []",
		"fresh 1 repeat [] [] [] []",
		"parcels 1 check [] [ship] [] [parcel-1]",
		"shipped 1 finish [ship] [] [ship-digest] []")

	once := order(prefix+"done", admin.StepStarted)
	once.Once = new(true)
	if _, err := apitest.Report(r.t.Context(), r.client, time.Minute, once); admin.KindOf(err) != admin.KindDuplicate {
		r.t.Errorf("the start of %s gives the error %v, want a duplicate", once.ID, err)
	}

	r.post(order(prefix+"doubt", admin.StepStarted), producer(prefix+"doubt", "ship", admin.StepStarted))
	r.post(order(prefix+"shipped", admin.StepStarted), producer(prefix+"shipped", "mail", admin.StepStarted))
	r.post(order(prefix+"parcels", admin.StepStarted), order(prefix+"parcels", admin.StepCompleted))
	r.post(order(prefix+"fresh", admin.StepStarted), order(prefix+"fresh", admin.StepFailed))
}

// finish checks what goOn has left under another master, and completes those messages.
func (r reporter) finish(prefix string) {
	r.t.Helper()
	r.expect(prefix, "doubt 2 check [] [ship] [] []", "shipped 2 check [ship] [mail] [ship-digest] []")

	parcel, err := r.client.CacheGet(r.t.Context(), admin.DefaultCache, prefix+"parcel-1", false)
	if err != nil || parcel.State != admin.MessageDone {
		r.t.Errorf("the parcel is %q with the error %v, want it done with its message", parcel.State, err)
	}

	lab.Wait(r.t, "advice about the inherited message that has failed", time.Minute, func() bool {
		status, _ := r.client.Status(r.t.Context())
		return slices.ContainsFunc(status.Advice, func(f admin.Finding) bool {
			return f.Code == admin.AdviceMessagesDropped && strings.Contains(f.Text, prefix+"fresh")
		})
	})

	for _, id := range []string{"doubt", "shipped", "fresh"} {
		r.post(order(prefix+id, admin.StepStarted), order(prefix+id, admin.StepCompleted))
	}
	r.expect(prefix)
}

// Each release begins messages, continues those of the other, and finishes its own after the other has written them.
func TestReportedMessagesSurviveUpgradeAndGoingBack(t *testing.T) {
	old, now := releasedProgram(t), lab.Binary()
	t.Parallel()

	f := newFleet(t, 2)
	f.start(old, "a")
	f.start(now, "b")
	takeOver := func(name string) reporter {
		f.moveMasterTo(name)
		return reporter{t, adminclient.New(f.Socket(name))}
	}

	takeOver("a").leave("old-")

	upgraded := takeOver("b")
	upgraded.goOn("old-")
	upgraded.leave("new-")

	released := takeOver("a")
	released.finish("old-")
	released.goOn("new-")

	takeOver("b").finish("new-")
}
