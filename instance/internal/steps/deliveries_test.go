package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// worker sends the requests of one attempt for the message o-17. Its methods return an answer as text.
type worker struct {
	*rig
	name string
}

// withWorkers runs a test with two attempts, of which the first has begun.
func withWorkers(t *testing.T, test func(first, second worker)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		first, second := worker{r, "first"}, worker{r, "second"}
		first.wants(first.begin(), "run")
		test(first, second)
	})
}

func textOf(answer admin.DeliveryAnswer, err error) string {
	if err != nil {
		return fmt.Sprintf("%s: %v", admin.KindOf(err), err)
	}
	return strings.TrimSpace(fmt.Sprintf("%s %s%s%s", answer.State, answer.Key, []byte(answer.Value), answer.Error))
}

// wants checks an answer. A "…" at the end of want stands for any text.
func (w worker) wants(got, want string) {
	w.t.Helper()
	prefix, isPrefix := strings.CutSuffix(want, "…")
	if matches := got == want || (isPrefix && strings.HasPrefix(got, prefix)); !matches {
		w.t.Fatalf("the attempt %s got %q, want %q", w.name, got, want)
	}
}

func (w worker) begin() string {
	return textOf(w.deliveries.Begin(0, admin.DeliveryBegin{Attempt: w.name, Workflow: "orders", ID: "o-17"}))
}

func (w worker) effect(number uint64, name string) string { return w.inside(0, number, name) }

func (w worker) inside(outer, number uint64, name string) string {
	return textOf(w.deliveries.BeginEffect(admin.EffectBegin{Attempt: w.name, Call: number, Name: name, Inside: outer}))
}

// endEffect and end report text as the value or the error, whichever the outcome has.
func (w worker) endEffect(number uint64, outcome admin.Outcome, text string) string {
	request := admin.EffectEnd{Attempt: w.name, Call: number, Outcome: outcome, Value: []byte(text), Error: text}
	return textOf(w.deliveries.EndEffect(request))
}

func (w worker) end(outcome admin.Outcome, text string) string {
	request := admin.DeliveryEnd{Attempt: w.name, Outcome: outcome, Value: []byte(text), Error: text}
	return textOf(w.deliveries.End(request))
}

func (w worker) renew() string {
	answer, _ := w.deliveries.Renew(admin.DeliveryRenewal{Attempts: []string{w.name}})
	return cmp.Or(answer.Refused[w.name], fmt.Sprint(answer.ForMs, " ms"))
}

// permits returns the answer that lets an effect of o-17 run.
func permits(effect string) string { return "run " + record.Key("orders", "o-17", "", effect, "") }

const notInProgress = "refused: the attempt is not in progress…"

func TestAnIDWithOtherContentIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		first, second, other := worker{r, "first"}, worker{r, "second"}, worker{r, "other"}
		begin := func(w worker, content string) string {
			request := admin.DeliveryBegin{Attempt: w.name, Workflow: "orders", ID: "o-17", Content: []byte(content)}
			return textOf(w.deliveries.Begin(0, request))
		}

		const (
			order     = `{"item":"kettle","user":9007199254740993}`
			reencoded = `{ "user": 9007199254740993, "item": "\u006bettle" }`
			otherItem = `{"item":"laptop","user":9007199254740993}`
			otherUser = `{"item":"kettle","user":9007199254740992}`
			differs   = "permanent the id was used with other content…"
		)

		first.wants(begin(first, order), "run")
		first.wants(begin(first, otherItem), "usage: another message has an attempt with this name…")
		first.wants(first.effect(1, "charge"), permits("charge"))
		first.wants(first.endEffect(1, "completed", `"r-1"`), "completed")
		first.wants(first.end("failed", "the carrier is down"), "failed the carrier is down")

		other.wants(begin(other, otherItem), differs)
		other.wants(begin(other, otherUser), differs)

		second.wants(begin(second, reencoded), "run")
		second.wants(second.effect(1, "charge"), `completed "r-1"`)
		second.wants(second.end("completed", `"r-1"`), "completed")

		other.wants(begin(other, otherItem), differs)
		other.wants(begin(other, order), `completed "r-1"`)
		other.wants(other.begin(), `completed "r-1"`)
	})
}

func TestHalfASurrogatePairHasTheFingerprintOfTheReplacementCharacter(t *testing.T) {
	const stored = "b4b9fd80a9d6341dbe695b6ed653be38"
	for _, content := range []string{`{"comment":"thanks \ud83d"}`, `{"comment":"thanks \ufffd"}`} {
		if got, err := fingerprintOf([]byte(content)); err != nil || got != stored {
			t.Errorf("the fingerprint of %s is %q with the error %v, want %q", content, got, err, stored)
		}
	}
}

func TestEachRequestCanBeSentAgain(t *testing.T) {
	withWorkers(t, func(first, second worker) {
		first.wants(first.begin(), "run")
		second.wants(second.begin(), "busy")

		// The repetition arrives while the first request waits for its commit.
		first.slowness = time.Second
		var both sync.WaitGroup
		var answers [2]string
		for i := range answers {
			both.Go(func() { answers[i] = first.effect(1, "charge") })
		}
		both.Wait()
		first.wants(answers[0], permits("charge"))
		first.wants(answers[1], permits("charge"))

		for range 2 {
			first.wants(first.endEffect(1, "completed", `"r-1"`), "completed")
		}
		first.wants(first.effect(1, "charge"), "refused: the call with this number has ended")
		for range 2 {
			first.wants(first.end("completed", `"r-1"`), "completed")
		}

		first.wants(first.begin(), notInProgress)
		second.wants(second.begin(), `completed "r-1"`)
		if got := first.cluster.Records()[0]; got.Attempts != 1 || got.Effects[0].Tries != 1 {
			t.Errorf("the record is %+v, want one attempt with one try of its effect", got)
		}
	})
}

func TestLaterAttemptGetsTheStoredOutcomes(t *testing.T) {
	withWorkers(t, func(first, second worker) {
		for i, name := range []string{"charge", "bonus", "ship"} {
			first.wants(first.effect(uint64(i+1), name), permits(name))
		}
		first.wants(first.end("completed", ""), "refused: an effect is in progress…")
		first.wants(first.endEffect(1, "completed", "{\"n\":\n 1}"), "completed")
		first.wants(first.endEffect(2, "permanent", "no bonus"), "permanent no bonus")
		first.wants(first.endEffect(3, "failed", "down"), "failed down")
		first.wants(first.effect(4, "bonus"), "permanent no bonus")
		first.wants(first.end("failed", "down"), "failed down")

		second.wants(second.begin(), "run")
		for range 2 {
			second.wants(second.effect(1, "charge"), `completed {"n":1}`)
		}
		second.wants(second.effect(2, "bonus"), "permanent no bonus")
		second.wants(second.effect(3, "ship"), permits("ship"))
		second.wants(second.effect(4, "charge"), `refused: the handler has called the effect "charge"…`)
	})
}

func TestEndOfTheServiceReleasesItsAttempts(t *testing.T) {
	withWorkers(t, func(first, second worker) {
		first.Release()
		first.wants(first.end("completed", ""), notInProgress)
		second.wants(second.begin(), "run")
	})
}

func TestPlannedStopWaitsForEffectsAndRefusesFurtherOnes(t *testing.T) {
	withWorkers(t, func(first, second worker) {
		first.wants(first.effect(1, "charge"), permits("charge"))
		first.cfg.Ledger.Drain(time.Minute)
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			first.cfg.Ledger.AwaitEffects(time.Minute)
		}()

		first.wants(first.effect(2, "ship"), "unavailable: the service is being handed over")
		first.wants(first.inside(1, 3, "reserve"), permits("reserve"))
		first.wants(first.endEffect(3, "completed", "1"), "completed")
		select {
		case <-stopped:
			t.Error("the stop has not waited for the charge")
		case <-time.After(5 * time.Second):
		}

		first.wants(first.endEffect(1, "completed", "1"), "completed")
		first.wants(first.end("completed", ""), "refused: the message is not done: the service is being handed over…")
		<-stopped
		if got := first.cluster.Records()[0]; got.Stage() != record.StageActive || !got.Interrupted {
			t.Errorf("the record is %+v, want an active one that was interrupted", got)
		}
	})
}

func TestHandlerCannotEndItsMessageAfterARefusal(t *testing.T) {
	causes := map[string]func(w worker){
		"a failed commit": func(w worker) {
			w.commitErr = context.DeadlineExceeded
			w.wants(w.effect(1, "charge"), "timeout…")
			w.commitErr = nil
		},
		"an effect without a name": func(w worker) { w.wants(w.effect(1, ""), "usage…") },
		"an interruption": func(w worker) {
			w.wants(w.effect(1, "charge"), permits("charge"))
			w.wants(w.endEffect(1, "interrupted", "aborted"), `refused: the effect "charge" was interrupted: aborted`)
		},
		"a refusal inside an effect": func(w worker) {
			w.wants(w.effect(1, "charge"), permits("charge"))
			w.wants(w.inside(1, 2, "charge"), "refused: the handler has called the effect…")
			w.wants(w.endEffect(1, "completed", "1"), "refused…")
		},
	}

	for name, cause := range causes {
		for _, outcome := range []admin.Outcome{"completed", "permanent"} {
			t.Run(name+"/"+string(outcome), func(t *testing.T) {
				withWorkers(t, func(first, second worker) {
					cause(first)
					if got := first.effect(9, "fallback"); got == permits("fallback") {
						t.Error("a further effect may run")
					}
					first.wants(first.end(outcome, "1"), "refused: the message is not done…")

					second.wants(second.begin(), "run")
					second.wants(second.effect(1, "charge"), permits("charge"))
				})
			})
		}
	}
}

func TestInvalidRequestForAnEffectCountsAsARefusal(t *testing.T) {
	requests := map[string]func(w worker){
		"no name":     func(w worker) { w.wants(w.inside(1, 2, ""), "usage: the name of the effect has 0 bytes…") },
		"undecodable": func(w worker) { w.deliveries.RefuseEffect(w.name, 1, admin.Usage("the id is a number", "")) },
	}

	for name, request := range requests {
		t.Run(name, func(t *testing.T) {
			withWorkers(t, func(first, second worker) {
				first.wants(first.effect(1, "ship"), permits("ship"))
				request(first)
				first.wants(first.endEffect(1, "completed", "1"), "usage: …")
				first.wants(first.end("completed", "1"), "refused: the message is not done…")

				// If this effect were skipped, the one inside it would never run.
				second.wants(second.begin(), "run")
				second.wants(second.effect(1, "ship"), permits("ship"))
			})
		})
	}
}

func TestResultsBeyondTheLimitGiveTheMessageUp(t *testing.T) {
	half := `"` + strings.Repeat("x", ledger.MaxResults/2) + `"`
	withWorkers(t, func(first, second worker) {
		first.wants(first.effect(1, "read"), permits("read"))
		first.wants(first.endEffect(1, "completed", half), "completed")
		first.wants(first.end("completed", `"`+strings.Repeat("x", admin.MaxDeliveryValue)+`"`), "refused: the value…")

		second.wants(second.begin(), "run")
		second.wants(second.effect(1, "more"), permits("more"))
		second.wants(second.endEffect(1, "completed", half), `refused: the effect "more" has run, but…`)

		// The effect has run, so the source must neither drop the message nor report it as rejected.
		const waits = "refused: the message waits for an operator: given up, because a result cannot be stored…"
		second.wants(second.end("completed", ""), waits)
		third := worker{first.rig, "third"}
		third.wants(third.begin(), waits)
	})
}

func TestMessageWithAnUndoIsLeftToGo(t *testing.T) {
	withWorkers(t, func(first, second worker) {
		first.wants(first.end("failed", "down"), "failed down")

		program := first.cfg.Ledger.NewSession()
		for _, c := range []call.Call{
			&call.Begin{Workflow: "orders", Message: "o-17"},
			&call.Undo{Name: "refund"},
			&call.End{Outcome: call.Failed, Owed: "refund"},
		} {
			if _, err := program.Call(c); err != nil {
				t.Fatal(err)
			}
		}

		second.wants(second.begin(), "refused: a Go program has called Undo or Each…")
		if got := first.cluster.Records()[0].Owed; got != "refund" {
			t.Errorf("the message owes %q, want the refund", got)
		}
	})
}

func TestDoneMessageKeepsTheErrorThatItsHandlerHasIgnored(t *testing.T) {
	for _, outcome := range []admin.Outcome{"failed", "permanent"} {
		withWorkers(t, func(first, _ worker) {
			first.wants(first.effect(1, "ship"), permits("ship"))
			first.wants(first.endEffect(1, outcome, "closed"), string(outcome)+" closed")
			first.wants(first.effect(2, "mail"), permits("mail"))
			first.wants(first.endEffect(2, "completed", "1"), "completed")
			first.wants(first.end("completed", ""), "completed")

			want := []record.Act{
				{Name: "ship", Outcome: record.Outcome(outcome), Error: "closed"},
				{Name: "mail", Outcome: record.Completed},
			}
			first.wants(fmt.Sprint(first.lastAttempt().Acts), fmt.Sprint(want))
		})
	}
}

func TestRefusalOfAPlannedStopIsDelayedUntilTheSignal(t *testing.T) {
	const signalIn = 5 * time.Second
	end := func(w worker, outcome admin.Outcome) error {
		_, err := w.deliveries.End(admin.DeliveryEnd{Attempt: w.name, Outcome: outcome, Error: "down"})
		return err
	}
	afterRefusal := func(outcome admin.Outcome) func(worker) error {
		return func(w worker) error {
			w.wants(w.effect(1, "ship"), "unavailable…")
			return end(w, outcome)
		}
	}
	begin := func(id string, awaitsSignal bool) func(worker) error {
		return func(w worker) error {
			request := admin.DeliveryBegin{Attempt: id, Workflow: "orders", ID: id, AwaitSignal: awaitsSignal}
			_, err := w.deliveries.Begin(0, request)
			return err
		}
	}

	for name, tt := range map[string]struct {
		request func(worker) error
		want    time.Duration
	}{
		"a begin":                        {begin("o-18", true), signalIn},
		"a begin that does not ask":      {begin("o-18", false), 0},
		"a failure after a refusal":      {afterRefusal("failed"), signalIn},
		"a success after a refusal":      {afterRefusal("completed"), signalIn},
		"the refusal of another message": {func(w worker) error { return end(w, "interrupted") }, signalIn},
		"an error of the handler":        {func(w worker) error { return end(w, "failed") }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := worker{newRig(t), "o-17"}
			if err := begin("o-17", true)(w); err != nil {
				t.Fatal(err)
			}
			w.cfg.Ledger.SignalIn(signalIn)
			w.cfg.Ledger.Drain(time.Minute)

			began := time.Now()
			if delayed, ok := errors.AsType[*admin.DelayedError](tt.request(w)); ok {
				delayed.Wait(t.Context())
			}
			if got := time.Since(began); got != tt.want {
				t.Errorf("%s is delayed by %v, want %v", name, got, tt.want)
			}
		})
	}
}
