package profiler_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func failClosed(context.Context) error { return errClosed }

// killMaster is a handler that ends its process, and with it the embedded instance.
func (j *fileJob) killMaster(context.Context) error {
	j.crash()
	return nil
}

// noteAttempt is a handler that notes the number of its attempt, and fails after an effect.
func (j *fileJob) noteAttempt(ctx context.Context) error {
	m, _ := profiler.From(ctx)
	j.note(fmt.Sprint(m.Attempt))
	return effect(ctx, "ship", "", failClosed)
}

func TestAttemptsAreCountedAcrossMastersOnlyWithTheOption(t *testing.T) {
	for limit, want := range map[int]string{-1: "1 1 1 1", 0: "1 1 1 1", 3: "1 2 3"} {
		withFileJob(t, func(j *fileJob) {
			for range 4 {
				j.crash()
				wantText(j.T, j.handle(j.noteAttempt), errClosed.Error())
			}
			j.wantCalls(want)
		}, profiler.Attempts(limit))
	}
}

func TestAttemptsCountPanicsAnewAfterARetry(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		panics := func(context.Context) error { panic("no address") }
		for range 2 {
			j.wantEnd(j.handle(panics), "ordinary no address")
			j.wantEnd(j.handle(panics), "permanent given up after failure 2: panic: no address")
			j.wantEnd(j.handle(succeed), "permanent given up")
			j.retry("f")
		}
		j.wantEnd(j.handle(succeed), "done")
	}, profiler.Attempts(2))
}

func TestAttemptsSpareUndosRequestsAndCancelledCalls(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.handle(func(ctx context.Context) error {
			return profiler.Undo(ctx, "refund", "", func(context.Context, string) error { return errClosed })
		}), "ordinary")
		for range 6 {
			j.wantEnd(j.handle(j.killMaster), "ordinary")
		}

		request := delivery.WithExchange(j.Context(), &delivery.Exchange{Fingerprint: "body"})
		j.wantEnd(j.files.Deliver(request, "request", failClosed), "ordinary")

		ctx, cancel := context.WithCancel(j.Context())
		defer cancel()
		leave := func(ctx context.Context) error { cancel(); return ctx.Err() }
		j.wantEnd(j.files.Deliver(ctx, "left", leave), "ordinary")
	}, profiler.Attempts(1))
}

func TestAttemptsBeginAnewWithEachFinishedPart(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		for _, rows := range []string{"a", "a b", "a b bad"} {
			j.wantEnd(j.deliver(rows+" unreadable", 1), "ordinary")
		}
		j.wantEnd(j.deliver("a b bad unreadable", 1), "permanent given up")
	}, profiler.Attempts(2))
}

func TestAttemptsGiveUpOnlyTenInAnOutage(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.files.Deliver(j.Context(), "rejected", j.handler("bad", 1)), "permanent") // it takes no place
		for i := range ledger.MaxGivenUp {
			j.wantEnd(j.files.Deliver(j.Context(), fmt.Sprint(i), failClosed), "permanent")
		}
		j.wantEnd(j.handle(failClosed), "ordinary")
		j.crash()
		j.wantEnd(j.handle(failClosed), "ordinary")

		j.wantEnd(j.ledger.Cancel("3"), "done")
		j.wantEnd(j.handle(failClosed), "permanent")
	}, profiler.Attempts(1))
}

func TestAttemptsGiveUpAMessageThatKillsItsInstanceBeforeAnyEffect(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		for range 4 {
			j.cluster.BeforeCommit = func() error { return errors.New("no slave is in sync") }
			j.wantEnd(j.handle(j.killMaster), "ordinary no slave") // a refused start does not count

			j.cluster.BeforeCommit = nil
			j.wantEnd(j.handle(j.killMaster), "ordinary not the master")
		}
		j.wantEnd(j.handle(j.killMaster), "permanent 4 attempts in a row")
	}, profiler.Attempts(20))
}

func TestAttemptsRunSuspectMessagesOneAtATime(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		for range 2 {
			j.wantEnd(j.handle(j.killMaster), "ordinary")
			j.wantEnd(j.files.Deliver(j.Context(), "near", j.killMaster), "ordinary")
		}

		j.wantEnd(j.handle(func(context.Context) error {
			j.wantEnd(j.files.Deliver(j.Context(), "near", succeed), "ordinary")
			return j.files.Deliver(j.Context(), "new", succeed)
		}), "done")
		j.wantEnd(j.files.Deliver(j.Context(), "near", succeed), "done")
	}, profiler.Attempts(1))
}

func TestResumeLeavesWhatIsSetAsideUntilARetry(t *testing.T) {
	for _, rows := range []string{"a bad", "a unreadable"} {
		withFileJob(t, func(j *fileJob) {
			resume := func() {
				ctx, cancel := context.WithTimeout(j.Context(), time.Minute)
				defer cancel()
				j.wantEnd(j.files.Resume(ctx, j.handler("a b", 1)), "done")
			}

			j.wantEnd(j.deliver(rows, 1), "permanent")
			j.calls = nil
			resume()
			j.wantCalls("")

			j.retry("f")
			resume()
			j.wantCalls("b")
		}, profiler.Attempts(1))
	}
}

// A broker may delete a batch that has failed for good, unless Exchange.SetAside is set.
func TestBatchIsSetAsideWithItsInnerMessage(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		deliver := func(id string, rowErr error, want string, wantAside bool) {
			j.Helper()
			exchange := new(delivery.Exchange)
			ctx := delivery.WithExchange(j.Context(), exchange)
			j.wantEnd(j.files.Deliver(ctx, id, func(ctx context.Context) error {
				return j.files.Deliver(ctx, id+"-row", func(context.Context) error { return rowErr })
			}), want)

			if exchange.SetAside != wantAside {
				j.Errorf("SetAside of the batch %q = %v, want %v", id, exchange.SetAside, wantAside)
			}
		}

		deliver("invalid", profiler.Permanent(errClosed), "permanent", false)
		deliver("batch", errClosed, "permanent given up", true)
		j.crash()
		deliver("batch", nil, "permanent given up", true)

		j.retry("batch") // The operator has forgotten the row.
		deliver("batch", nil, "permanent given up", true)

		j.retry("batch-row")
		j.retry("batch")
		deliver("batch", nil, "done", false)
	}, profiler.Attempts(1))
}

// A handler that skips invalid rows also skips a given-up one, because both errors are permanent.
func TestBatchIsSetAsideAlthoughItsHandlerSkipsTheRow(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		// Each delivery gets a new master, and only the rows have a limit.
		deliver := func(ctx context.Context, id string, rowErr error) error {
			p, l := masterOf(&j.cluster, false)
			j.ledger = l
			rows := p.Workflow("rows", profiler.Attempts(1))

			return p.Workflow("files").Deliver(ctx, id, func(ctx context.Context) error {
				_ = rows.Deliver(ctx, id+"-row", func(context.Context) error { return rowErr })
				return nil
			})
		}
		consume := func(id string, rowErr error, want string) {
			j.Helper()
			exchange := new(delivery.Exchange)
			j.wantEnd(deliver(delivery.WithExchange(j.Context(), exchange), id, rowErr), want)

			if wantAside := want != "done"; exchange.SetAside != wantAside {
				j.Errorf("SetAside of the batch %q = %v, want %v", id, exchange.SetAside, wantAside)
			}
		}

		j.wantEnd(deliver(j.Context(), "outbox", errClosed), "permanent outbox-row")
		consume("invalid", profiler.Permanent(errClosed), "done")

		consume("batch", errClosed, "permanent batch-row")
		consume("batch", nil, "permanent batch-row")

		j.retry("batch-row")
		j.retry("batch")
		consume("batch", nil, "done")
	})
}
