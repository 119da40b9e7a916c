package runs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestEvictedRunIsNotStartedAgain(t *testing.T) {
	a, b := pair(t, func(c *cache.Config) { c.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 4}} })
	a.work(flowapi.Workflow{Name: "w"})
	end := func(id string, r flowapi.Report) {
		// The long input takes a page of the journal.
		a.must(a.Start(t.Context(), flowapi.Run{Workflow: "w", ID: id, Input: []byte(text(2 * pageThreshold))}))
		a.report(<-a.tasks, r)
	}

	end("shipped", flowapi.Report{Op: flowapi.OpComplete, Result: []byte("7")})
	end("declined", flowapi.Report{Op: flowapi.OpFail, Permanent: true})
	for n := range 10 {
		end(fmt.Sprint(n), flowapi.Report{Op: flowapi.OpComplete})
	}

	if a.cache().Status().Caches[0].Forgets {
		t.Error("the cache says that it forgets ids, although it has archived all runs")
	}

	b.lead(2, a)
	for _, id := range []string{"shipped", "declined"} {
		b.start(id)
		if got := b.state(id); got != "" {
			t.Fatalf("the cache has the run %s in the state %s, want it evicted and not started again", id, got)
		}
	}

	again := flowapi.Run{Workflow: "w", ID: "shipped", Input: []byte(text(2 * pageThreshold)), Compare: true}
	b.must(b.Start(t.Context(), again))
	again.Input = []byte(`"piano"`)
	if err := b.Start(t.Context(), again); !isDiffers(err) {
		t.Errorf("another input for the archived run gives the error %v, want the kind differs", err)
	}

	_, err := b.Wait(t.Context(), named("shipped"))
	if admin.KindOf(err) != admin.KindUnknown || !strings.Contains(err.Error(), "state done") {
		t.Errorf("the wait for the run that is done gives the error %v, want one that names its state", err)
	}
	if o, err := b.Wait(t.Context(), named("declined")); err != nil || o.State != flowapi.Failed {
		t.Errorf("the wait for the failed run gives %+v and the error %v, want the state failed", o, err)
	}
	if err := b.CheckNotArchived("", "shipped"); err == nil {
		t.Error("an operator does not find the archived run by its id alone")
	}
}
