package runs

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

// unreadTerm returns a term that has read nothing yet. Its cache has the run "open", and the runs "0", "1" and so on,
// which wait for a signal and have a page each.
func unreadTerm(t *testing.T, sleepers int) (*side, *term) {
	t.Parallel()
	a, _ := pair(t, nil)
	a.End()
	save := func(id string, h Header) {
		h.Format, h.State = formatScopes, flowapi.Running
		rec := &Record{Header: h, Message: codec.Envelope{ID: keyOf(named(id)), Workflow: "w"}}
		rec.add(Event{Type: EventStarted, Value: []byte(text(pageThreshold))})
		_, err := a.store.save(rec)
		a.must(err)
	}
	for i := range sleepers {
		save(fmt.Sprint(i), Header{Wake: time.Now().Add(time.Hour).UnixMilli(), Listens: true})
	}
	save("open", Header{Open: true})
	term := newTerm(&a.cfg, a.store)
	t.Cleanup(term.cancel)
	return a, term
}

func TestSleepersAreAdoptedLastAndThenLeftAlone(t *testing.T) {
	const sleepers = adoptAtOnce + 1
	a, term := unreadTerm(t, sleepers)
	knownAtFirst := 0
	term.store.get = func(id string) (codec.Envelope, bool) {
		if knownAtFirst == 0 && term.loaded.Load() {
			knownAtFirst = len(term.runs)
		}
		return a.store.get(id)
	}
	term.inheritRuns()
	if open := term.tallies()["w"].open; knownAtFirst != 1 || open != sleepers+1 || term.queue("w").len() != 1 {
		t.Errorf("the work began with %d of %d runs, and %d are due", knownAtFirst, open, term.queue("w").len())
	}
	if arrived := term.readChanges(); len(arrived)+len(term.inFlight.toRecheck) > 0 {
		t.Errorf("nothing has changed, but %v and %v are to be read", arrived, term.inFlight.toRecheck)
	}
}

func TestSignalWakesARunThatWasNotReadYet(t *testing.T) {
	a, term := unreadTerm(t, 1)
	a.must(term.send(flowapi.Signal{Workflow: "w", ID: "0", Name: "paid", Key: "k", Value: []byte("1")}))
	term.inheritRuns()
	if due := term.queue("w").len(); due != 2 {
		t.Errorf("%d runs are due, want the open one and the one with the signal", due)
	}
}

// The other side of a split has completed a sleeping run, and the cache has adopted that record.
func TestAdoptedEndOfASleeperReachesItsWaiters(t *testing.T) {
	a, term := unreadTerm(t, 1)
	term.inheritRuns()
	end := term.endOf("flow/w/0")

	rec, err := a.store.load("flow/w/0")
	a.must(err)
	rec.State = flowapi.Done
	_, err = a.store.save(rec)
	a.must(err)

	term.reconcile()
	if open := term.tallies()["w"].open; open != 1 || end.outcome.State != flowapi.Done {
		t.Errorf("%d runs are open, and the waiters get %+v; want 1, and that the run is done", open, end.outcome)
	}
}

// After many other changes the cache reports only what is still in flight.
func TestRemovedSleeperIsForgotten(t *testing.T) {
	for _, others := range []int{0, 2000} {
		t.Run(fmt.Sprint(others, " other changes"), func(t *testing.T) {
			a, term := unreadTerm(t, 2)
			term.inheritRuns()
			a.must(a.entries().Remove(t.Context(), "flow/w/0"))
			for i := range others {
				_, err := a.store.put(t.Context(), "other", nil, i%2 == 0)
				a.must(err)
			}
			term.reconcile()
			page, _ := a.store.get(pageKey("flow/w/0", 1))
			if open := term.tallies()["w"].open; open != 2 || page.State != codec.Done {
				t.Errorf("%d runs are open, and the page of the removed one is %v", open, page.State)
			}
			if term.reconcile(); len(term.inFlight.toRecheck) > 0 || len(term.inFlight.pages) != 2 {
				t.Errorf("the term keeps %v and %v", term.inFlight.toRecheck, term.inFlight.pages)
			}
		})
	}
}

// Both sides of a split are master. The run that one of them completes is done on the other afterwards, with the pages
// of its journal.
func TestRunThatIsDoneOnTheOtherSideOfASplitStaysDone(t *testing.T) {
	synctest.Test(t, finishOnTheOtherSide)
}

func finishOnTheOtherSide(t *testing.T) {
	t.Cleanup(func() { time.Sleep(time.Hour) }) // The timers of memberlist end.
	fabric, began := cachetest.NewFabric(1), time.Now()
	a, b := pair(t, func(cfg *cache.Config) {
		host := fabric.Host(cfg.Name)
		cfg.Network, cfg.Bind = host, netip.AddrPortFrom(host.Addr(), cachetest.Port)
		cfg.Now = func() time.Duration { return time.Since(began) }
		cfg.CommitsInMemory = true
	})
	a.start("1")

	term := cache.Reign{Epoch: 2, Instance: b.cache().Instance()}
	b.must(b.cache().Promote(term))
	b.Open()
	current := b.term.Load()
	<-current.allRead
	end := current.endOf("flow/w/1")

	a.work(flowapi.Workflow{Name: "w"})
	task := <-a.tasks
	a.step(task, "charge#1", text(pageThreshold))
	a.finish(task)

	a.End()
	a.cache().Follow(term, b.cache().Addr())
	<-end.committed
	rec, _, err := b.Read(named("1"))
	if err != nil || rec.State != flowapi.Done || rec.Pages == 0 {
		t.Errorf("the run is %+v with the error %v, want it done with its pages", rec, err)
	}
}
