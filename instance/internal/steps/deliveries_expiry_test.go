package steps

import (
	"cmp"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func staySilent(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// lastAttempt returns what the history of o-17 has about its last attempt.
func (w worker) lastAttempt() record.Attempt {
	story := codec.StoryOf(&w.cluster.Records()[0])
	return *story.Last()
}

func TestSilentAttemptExpires(t *testing.T) {
	withWorkers(t, func(first, second worker) {
		first.wants(first.effect(1, "charge"), permits("charge"))
		for range 3 {
			time.Sleep(admin.MaxSilence - time.Millisecond)
			second.wants(second.begin(), "busy")
			first.wants(first.renew(), "10000 ms")
		}

		time.Sleep(admin.MaxSilence)
		synctest.Wait()
		second.wants(second.begin(), "run")
		second.wants(second.effect(1, "charge"), permits("charge"))

		first.wants("refused: "+first.renew(), notInProgress)
		first.wants(first.endEffect(1, "completed", "1"), notInProgress)
		first.wants(first.effect(2, "ship"), notInProgress)
		first.wants(first.end("completed", ""), notInProgress)
	})
}

func TestExpiredAttemptGoesOnIfItsMessageIsUnchanged(t *testing.T) {
	withWorkers(t, func(first, second worker) {
		first.wants(first.effect(1, "charge"), permits("charge"))
		staySilent(admin.MaxSilence)
		if first.cfg.Ledger.Delivers("orders", "o-17") {
			t.Error("the expired attempt still counts as in progress")
		}
		first.wants(first.lastAttempt().Error, "interrupted, because the program has sent no request for 10s…")

		staySilent(admin.MaxLateness - admin.MaxSilence - time.Millisecond)
		first.wants(first.endEffect(1, "completed", `"r-1"`), "completed")
		second.wants(second.begin(), "busy")

		// The handler can also be blocked between two effects, and before its end.
		staySilent(time.Minute)
		first.wants(first.effect(2, "ship"), permits("ship"))
		first.wants(first.endEffect(2, "completed", "1"), "completed")
		staySilent(time.Minute)
		first.wants(first.end("completed", `"r-1"`), "completed")
		second.wants(second.begin(), `completed "r-1"`)

		got := first.lastAttempt()
		want := fmt.Sprint([]record.Act{
			{Name: "charge", Outcome: record.Completed},
			{Name: "ship", Outcome: record.Completed},
		})
		if got.Number != 1 || got.Error != "" || fmt.Sprint(got.Acts) != want {
			t.Errorf("the last attempt is %+v, want the first, without an error, and with the effects %v", got, want)
		}
	})
}

// failureCounter counts the failures of each row of the profile.
type failureCounter struct {
	meter.Discard
	failures map[string]int
}

func (c failureCounter) Count(run meter.Run) {
	if run.HasFailed && !run.IsCounted {
		c.failures[cmp.Or(run.Step, run.Workflow)]++
	}
}

// An alert on the metrics must see the failure of a dead worker at once, and not when the attempt is forgotten.
func TestAttemptCountsAsFailedWhenItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counter := failureCounter{failures: map[string]int{}}
		w := worker{newRig(t), "first"}
		w.cfg.Ledger.SetCounter(counter)
		w.wants(w.begin(), "run")
		w.wants(w.effect(1, "charge"), permits("charge"))

		want := map[string]int{"orders": 1, "charge": 1}
		for _, silence := range []time.Duration{admin.MaxSilence, admin.MaxLateness} {
			staySilent(silence)
			if !maps.Equal(counter.failures, want) {
				t.Errorf("after a further %v, the failures are %v, want %v", silence, counter.failures, want)
			}
		}
	})
}

func TestAttemptThatGoesOnAfterItsExpiryCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counter := failureCounter{failures: map[string]int{}}
		w := worker{newRig(t), "first"}
		w.cfg.Ledger.SetCounter(counter)
		w.wants(w.begin(), "run")
		w.wants(w.effect(1, "charge"), permits("charge"))
		staySilent(admin.MaxSilence)

		w.wants(w.endEffect(1, "completed", "1"), "completed")
		w.wants(w.effect(2, "ship"), permits("ship"))
		staySilent(admin.MaxSilence)

		if want := map[string]int{"orders": 1, "charge": 1, "ship": 1}; !maps.Equal(counter.failures, want) {
			t.Errorf("the failures are %v, want %v", counter.failures, want)
		}
	})
}

func TestExpiredAttemptCannotGoOnAfterAChange(t *testing.T) {
	changes := map[string]func(w worker){
		"an hour":  func(worker) { staySilent(admin.MaxLateness - admin.MaxSilence) },
		"a cancel": func(w worker) { _ = w.cfg.Ledger.Cancel("o-17") },
		"a cancel and a retry": func(w worker) {
			_ = w.cfg.Ledger.Cancel("o-17")
			_ = w.cfg.Ledger.Retry("o-17")
		},
		"a drop":                 func(w worker) { _ = w.cfg.Ledger.Drop("o-17") },
		"another term":           func(w worker) { w.cfg.Ledger.Open() },
		"the end of the service": func(w worker) { w.Release() },
		"an attempt of a Go program that has died": func(w worker) { w.dieInGo() },
		"a new message with the same id": func(w worker) {
			staySilent(time.Second)
			w.store.Lock()
			w.store.Remove("o-17")
			w.store.Unlock()
			w.dieInGo()
		},
	}

	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(first, _ worker) {
				first.wants(first.effect(1, "charge"), permits("charge"))
				staySilent(admin.MaxSilence)
				change(first)

				before := fmt.Sprint(first.cluster.Records()[0].Journal)
				first.wants(first.endEffect(1, "completed", "1"), notInProgress)
				first.wants(first.end("completed", ""), notInProgress)
				first.wants(fmt.Sprint(first.cluster.Records()[0].Journal), before)
			})
		})
	}
}

// dieInGo begins an attempt of o-17 in a program that then dies.
func (w worker) dieInGo() {
	program := w.cfg.Ledger.NewSession()
	defer program.Close()
	if answer, err := program.Call(&call.Begin{Workflow: "orders", Message: "o-17"}); err != nil || answer.State != "" {
		w.t.Fatalf("the attempt does not begin: %q, %v", answer.State, err)
	}
}

func TestPlannedStopDoesNotWaitForAnExpiredAttempt(t *testing.T) {
	withWorkers(t, func(first, _ worker) {
		first.wants(first.effect(1, "charge"), permits("charge"))
		staySilent(admin.MaxSilence)

		began := time.Now()
		first.cfg.Ledger.Drain(time.Minute)
		first.cfg.Ledger.AwaitEffects(time.Minute)
		first.wants(time.Since(began).String(), "0s")

		first.wants(first.endEffect(1, "completed", "1"), "completed")
		first.wants(first.effect(2, "ship"), "unavailable: the service is being handed over")
	})
}

func TestOnlyTheLastExpiredAttemptOfAMessageIsKept(t *testing.T) {
	withWorkers(t, func(first, _ worker) {
		for i := range 5 {
			staySilent(admin.MaxSilence)
			next := worker{first.rig, fmt.Sprint(i)}
			next.wants(next.begin(), "run")
		}

		count := func() string { return fmt.Sprint(len(first.deliveries.attempts)) }
		staySilent(admin.MaxSilence)
		first.wants(count(), "1")
		staySilent(admin.MaxLateness)
		first.wants(count(), "0")
	})
}
